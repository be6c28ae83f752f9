package appliance

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLights(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"ACT", "green:status", "input3::capslock", "mmc0::"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		for _, attribute := range []string{"trigger", "brightness", "delay_on", "delay_off"} {
			if err := os.WriteFile(filepath.Join(dir, name, attribute), []byte("unchanged"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, step := range []struct {
		ledState ledState
		want     map[string]string
	}{
		{starting, map[string]string{"ACT/trigger": "timer", "ACT/delay_on": "500", "ACT/delay_off": "500"}},
		{broken, map[string]string{"green:status/trigger": "timer", "green:status/delay_on": "100"}},
		{serving, map[string]string{"ACT/trigger": "none", "ACT/brightness": "255"}},
	} {
		lights{dir}.show(step.ledState)
		step.want["input3::capslock/trigger"], step.want["mmc0::/trigger"] = "unchanged", "unchanged"
		for file, want := range step.want {
			if got, err := os.ReadFile(filepath.Join(dir, file)); string(got) != want {
				t.Errorf("sign %d: %s is %q (error %v), want %q", step.ledState, file, got, err, want)
			}
		}
	}
}
