package appliance

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// ledState is the state that a headless machine shows on its status LED.
type ledState int

const (
	starting    ledState = iota // blinks once a second
	serving                     // steadily on
	broken                      // blinks five times a second
	identifying                 // blinks ten times a second
)

// lights controls the board's status LEDs under /sys/class/leds. It leaves the LEDs of keyboards
// and network interfaces alone.
type lights struct{ dir string }

// statusLight matches the names of status LEDs: ACT on a Raspberry Pi, and color:function on other
// boards (Documentation/leds/leds-class.rst).
var statusLight = regexp.MustCompile(`(?i)^(act|led0|(.*:)?(status|heartbeat|work|user|sys|power-status))(-?[0-9]+)?$`)

func (l lights) show(s ledState) {
	all, _ := os.ReadDir(l.dir) // most PCs have no status LEDs
	for _, e := range all {
		if !statusLight.MatchString(e.Name()) {
			continue
		}
		light := filepath.Join(l.dir, e.Name())
		if s == serving {
			// Turn the LED on by setting its brightness, because the image lacks the kernel module
			// for the "default-on" trigger. The kernel caps the value 255 at the LED's maximum.
			setAttribute(light, "trigger", "none")
			setAttribute(light, "brightness", "255")
			continue
		}
		// the timer trigger creates the attributes delay_on and delay_off
		setAttribute(light, "trigger", "timer")
		half := strconv.Itoa(map[ledState]int{starting: 500, broken: 100, identifying: 50}[s])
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
