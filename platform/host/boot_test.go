package host

import (
	"errors"
	"os"
	"path"
	"testing"
	"time"
)

func TestLostTime(t *testing.T) {
	const sources, rtc = "sys/devices/system/clocksource/clocksource0/available_clocksource", "sys/class/rtc/rtc0/since_epoch"
	for name, c := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"no hardware clock": {map[string]string{sources: "arch_sys_counter \n"}, true},
		"no battery":        {map[string]string{sources: "arch_sys_counter \n", rtc: "25\n"}, true},
		"a battery":         {map[string]string{sources: "tsc hpet \n", rtc: "1800000000\n"}, false},
		"a host's clock":    {map[string]string{sources: "tsc kvm-clock \n"}, false},
		"set since":         {map[string]string{sources: "arch_sys_counter \n", clockSetFile: ""}, false},
		"no /sys":           {nil, false},
	} {
		r := Root(t.TempDir())
		for file, text := range c.files {
			if err := errors.Join(os.MkdirAll(path.Dir(r.path(file)), 0o755), os.WriteFile(r.path(file), []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if got := r.LostTime(func(at time.Time) bool { return at.Year() > 2026 }); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
