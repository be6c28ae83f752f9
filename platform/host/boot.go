package host

import (
	"os"
	"slices"
	"strings"
	"time"
)

// BootID returns the kernel's random ID of the current boot, or "" if it is unknown.
func (r Root) BootID() string { return r.text("proc/sys/kernel/random/boot_id") }

// clockSetFile exists if cairn has set the clock during this boot.
const clockSetFile = "run/cairn-clock-set"

// MarkClockSet makes LostTime false until the next boot.
func (r Root) MarkClockSet() error { return os.WriteFile(r.path(clockSetFile), nil, 0o644) }

// LostTime reports whether nothing has kept the time while the machine was off. A hardware clock
// without a battery, as on a Raspberry Pi 5, shows no plausible time. A paravirtual clock has the
// host's time. The result is false where /sys does not describe the machine.
func (r Root) LostTime(plausible func(time.Time) bool) bool {
	sources := r.text("sys/devices/system/clocksource/clocksource0/available_clocksource")
	paravirtual := slices.ContainsFunc([]string{"kvm-clock", "xen", "hyperv"}, func(name string) bool { return strings.Contains(sources, name) })
	if sources == "" || paravirtual || r.exists(clockSetFile) {
		return false
	}
	return !slices.ContainsFunc(r.list("sys/class/rtc", "rtc*"), func(name string) bool {
		return plausible(time.Unix(r.number("sys/class/rtc", name, "since_epoch"), 0))
	})
}
