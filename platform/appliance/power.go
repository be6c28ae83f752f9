package appliance

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/raspberry"
	"cairn/platform/appliance/timekeeping"
)

// exitAction is what the machine does after the node exits. A higher value takes precedence.
type exitAction int32

const (
	restartAfterExit exitAction = iota // restart the node process after an unplanned exit
	restartNode                        // restart the node process on request
	reboot                             // reboot the machine
	rebootTrial                        // reboot, and have the firmware boot the new version once, on trial
	powerOff
)

// ending signals the node to stop, and remembers what the machine must do afterwards.
type ending struct {
	ctx  context.Context // cancelled when the node must stop immediately
	stop context.CancelFunc

	mu  sync.Mutex // protects the exit action below; no other lock is taken while it is held
	how exitAction
}

func newEnding() *ending {
	ctx, stop := context.WithCancel(context.Background())
	return &ending{ctx: ctx, stop: stop}
}

func (e *ending) get() exitAction {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.how
}

func (e *ending) set(how exitAction) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.how = max(how, e.how)
}

// now records an exit action and stops the node immediately.
func (e *ending) now(how exitAction) {
	e.set(how)
	e.stop()
}

// whenSafe records an exit action and asks the node to stop as soon as that is safe for the
// cluster. The node treats SIGUSR1 as a request for a graceful restart (platform/service).
func (e *ending) whenSafe(how exitAction) {
	e.set(how)
	_ = unix.Kill(os.Getpid(), unix.SIGUSR1) // signalling our own process cannot fail
}

// wait sleeps for pause, or until an immediate stop is requested.
func (e *ending) wait(pause time.Duration) {
	select {
	case <-e.ctx.Done():
	case <-time.After(pause):
	}
}

// The event type, key code and value of a power button press (input-event-codes.h).
const (
	eventKey = 1
	powerKey = 116
	pressed  = 1
)

// awaitButton calls push whenever the power button of an input device is pressed. It returns when
// the device is removed.
func awaitButton(device string, push func()) {
	f, err := os.Open(device)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	event := make([]byte, inputEventSize)
	for {
		if n, err := f.Read(event); err != nil || n < len(event) {
			return
		}
		if isButton(event) {
			push()
		}
	}
}

// An input event is a timestamp, whose size depends on the architecture, followed by type, code and
// value (input.h).
const (
	inputTimeSize  = 2 * (32 << (^uint(0) >> 63)) / 8
	inputEventSize = inputTimeSize + 8
)

func isButton(event []byte) bool {
	e := event[inputTimeSize:]
	return binary.NativeEndian.Uint16(e) == eventKey && binary.NativeEndian.Uint16(e[2:]) == powerKey && binary.NativeEndian.Uint32(e[4:]) == pressed
}

// unmountTimeout is how long shutDown waits for the disks to be flushed and unmounted.
const unmountTimeout = 30 * time.Second

// unmount retries for two seconds while a file system is busy, because a background task, such as
// saving a DHCP lease or trimming, may briefly have a file open.
func unmount(dir string) (err error) {
	for range 20 {
		if err = unix.Unmount(dir, 0); !errors.Is(err, unix.EBUSY) {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// shutDown unmounts dirs, and then reboots or powers off the machine. It does not return.
func shutDown(how exitAction, dirs []string, log *slog.Logger) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// ErrNotExist means that the data partition is not mounted.
		if err := timekeeping.Remember(timekeeping.System(), filepath.Join(dataDir, timeFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			log.Warn("cannot save the current time; a machine without a clock battery will boot with an older time", "error", err)
		}
		endBoot(log)
		showCrashes() // closes the crash file, which would keep the data partition busy
		unix.Sync()
		for _, dir := range dirs {
			if err := unmount(dir); err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) { // not mounted
				// Continue anyway: journal replay repairs the file system at the next boot.
				log.Warn("cannot unmount a file system", "directory", dir, "error", err)
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(unmountTimeout):
		log.Warn("a disk is not responding: shutting down without unmounting it")
	}
	if how == powerOff {
		err := unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
		log.Error("cannot power off the machine", "error", err)
	}
	if how == rebootTrial {
		if err := raspberry.SetTryboot(); err != nil {
			log.Error("cannot tell the firmware to boot the new version", "error", err)
		}
	}
	err := unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART)
	log.Error("cannot restart the machine", "error", err)
	os.Exit(1) // the kernel panics and reboots when PID 1 exits (option panic=)
}
