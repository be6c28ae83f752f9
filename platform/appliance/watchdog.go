package appliance

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// watchdogTime is how long the hardware waits for a sign of life. A Raspberry Pi cannot wait for
// longer than 15 seconds (drivers/watchdog/bcm2835_wdt.c).
const watchdogTime = 15 * time.Second

// watchdog is the machine's hardware that restarts it when nobody tells it not to.
type watchdog struct {
	file     *os.File
	device   string
	identity string // the driver's name for it
	// Time is how long it really waits, which the hardware may have rounded.
	Time time.Duration
}

// armWatchdog starts the hardware's clock. It goes on when the program ends, because nothing but a
// restart follows that.
func armWatchdog(device string) (*watchdog, error) {
	f, err := os.OpenFile(device, os.O_WRONLY, 0)
	if err != nil {
		return nil, fmt.Errorf("arm the watchdog: %w", err)
	}
	fd := int(f.Fd())
	// Hardware that has one fixed time refuses this, and is asked for that below.
	_ = unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, int(watchdogTime/time.Second))
	seconds, err := unix.IoctlGetInt(fd, unix.WDIOC_GETTIMEOUT)
	if err != nil || seconds <= 0 {
		seconds = int(watchdogTime / time.Second)
	}
	w := &watchdog{file: f, device: device, Time: time.Duration(seconds) * time.Second}
	if info, err := unix.IoctlGetWatchdogInfo(fd); err == nil {
		w.identity = unix.ByteSliceToString(info.Identity[:])
	}
	return w, nil
}

// softwareIdentity is the identity of the kernel's timer-based watchdog (drivers/watchdog/softdog.c).
const softwareIdentity = "Software Watchdog"

// software reports whether the watchdog is a kernel timer, which does not fire if the kernel freezes.
func (w *watchdog) software() bool { return w.identity == softwareIdentity }

// feed gives the machine its time anew. A letter does it, except for V, which would let a watchdog
// be switched off (Documentation/watchdog/watchdog-api.rst).
func (w *watchdog) feed() error {
	_, err := w.file.WriteString("1")
	return err
}
