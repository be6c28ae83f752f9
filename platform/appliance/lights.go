package appliance

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// sign is what a machine without a screen shows with its LED.
type sign int

const (
	starting sign = iota // it blinks once a second
	serving              // it is on
	broken               // it blinks five times a second
)

// lights are the machine's own LEDs, below /sys/class/leds. Those of keyboards and network cards
// mean something else.
type lights struct{ dir string }

// statusLight matches the names that boards give to such a LED: ACT on a Raspberry Pi, and with a
// color and a function on others (Documentation/leds/leds-class.rst).
var statusLight = regexp.MustCompile(`(?i)^(act|led0|(.*:)?(status|heartbeat|work|user|sys|power-status))(-?[0-9]+)?$`)

func (l lights) show(s sign) {
	all, _ := os.ReadDir(l.dir) // most PCs have none
	for _, e := range all {
		if !statusLight.MatchString(e.Name()) {
			continue
		}
		light := filepath.Join(l.dir, e.Name())
		if s == serving {
			// The trigger default-on is a kernel module that the image does not have. The kernel
			// reduces a brightness to the LED's maximum.
			setAttribute(light, "trigger", "none")
			setAttribute(light, "brightness", "255")
			continue
		}
		setAttribute(light, "trigger", "timer") // which creates delay_on and delay_off
		half := strconv.Itoa(map[sign]int{starting: 500, broken: 100}[s])
		setAttribute(light, "delay_on", half)
		setAttribute(light, "delay_off", half)
	}
}

// setAttribute writes an existing sysfs attribute of a LED. Errors are ignored, because the log
// reports the same state as the LED.
func setAttribute(light, name, value string) {
	f, err := os.OpenFile(filepath.Join(light, name), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return
	}
	_, _ = f.WriteString(value)
	_ = f.Close()
}
