package rollout

import (
	"testing"
	"time"
)

func TestWindow(t *testing.T) {
	for text, want := range map[string]string{ // a character for each hour of UTC
		"":                  "########################",
		"02:00-04:00+01:00": ".##.....................",
		"00:00-02:00+01:00": "#......................#",
		"23:00-01:00-05:00": "....##..................",
		"22:30-3:00Z":       "###....................#",
	} {
		w, err := ParseWindow(text)
		got := ""
		for hour := range 24 {
			got += map[bool]string{true: "#", false: "."}[w.Open(time.Date(2027, 3, 28, hour, 0, 0, 0, time.UTC))]
		}
		if err != nil || got != want {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"02:00-04:00", "02:00-02:00Z", "2-4Z", "25:00-04:00Z", "-"} {
		if _, err := ParseWindow(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
