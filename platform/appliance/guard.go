package appliance

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"cairn/platform/appliance/bootlog"
)

const (
	feedPause = 3 * time.Second
	// hardwareWait is how long to wait for a hardware watchdog's driver before falling back to the
	// kernel's software watchdog. The software watchdog's module must be loaded explicitly, because
	// no device requests it.
	hardwareWait = 5 * time.Second
	// watchdogsMax is how many of /dev/watchdog0, /dev/watchdog1, … are tried.
	watchdogsMax = 4
)

// watchdogs holds the armed watchdog devices: the first hardware watchdog that works, plus the
// software watchdog if the hardware watchdog appeared late or not at all. An armed watchdog cannot
// be stopped, so if both are armed, both receive keep-alives.
type watchdogs struct {
	open         func(device string) (*watchdog, error)
	loadSoftware func()
	log          *slog.Logger

	armed    []*watchdog
	attempts int // calls of the arm method that found no watchdog although hardwareWait had passed
}

// arm arms any watchdog that has appeared, unless a hardware watchdog is already armed. It is
// called periodically, and the now parameter is the time since the drivers were loaded.
func (w *watchdogs) arm(now time.Duration) {
	w.scan()
	if len(w.armed) > 0 || now < hardwareWait {
		return
	}
	if w.attempts++; w.attempts == 1 {
		w.log.Info("no hardware watchdog found: loading the kernel's software watchdog")
		w.loadSoftware()
		w.scan()
	} else if w.attempts == 2 {
		w.log.Error("the machine has no watchdog: it will not restart if the node hangs")
	}
}

func (w *watchdogs) scan() {
	for i := range watchdogsMax {
		if slices.ContainsFunc(w.armed, func(d *watchdog) bool { return !d.software() }) {
			return
		}
		device := fmt.Sprintf("/dev/watchdog%d", i)
		if slices.ContainsFunc(w.armed, func(d *watchdog) bool { return d.device == device }) {
			continue
		}
		// on error, a later scan retries: the driver may not be loaded yet
		if dog, err := w.open(device); err == nil {
			w.armed = append(w.armed, dog)
			w.log.Info("watchdog armed", "driver", dog.identity, "restarts after", dog.Time)
		}
	}
}

// guard sends keep-alives to the machine's watchdogs for as long as the node makes progress. It must
// start before the drivers are loaded, because a watchdog keeps running while PID 1 re-executes itself.
// Once they are loaded, the channel supplies a module loader that no other goroutine uses.
func (m *machine) guard(loaded <-chan *hardware) {
	var modules *hardware
	var loadedAt time.Time
	dogs := watchdogs{open: armWatchdog, loadSoftware: func() { modules.want("softdog") }, log: m.log}
	starving := false
	for {
		var waited time.Duration
		if modules != nil {
			waited = time.Since(loadedAt)
		}
		dogs.arm(waited)
		alive := !m.starving()
		for _, dog := range dogs.armed {
			// To trigger the reboot, stop sending keep-alives but leave the device open. Closing it
			// counts as a keep-alive, and permanently stops some hardware watchdogs
			// (drivers/watchdog/watchdog_dev.c, watchdog_release).
			if !alive && !starving {
				m.log.Error(bootlog.Starving, "within", dog.Time)
			} else if alive {
				if err := dog.feed(); err != nil {
					m.log.Error("cannot send a keep-alive to the watchdog", "error", err)
				}
			}
		}
		starving = !alive
		select {
		case modules = <-loaded:
			loadedAt = time.Now()
		case <-time.After(feedPause):
		}
	}
}

// starving reports whether the watchdog is about to restart the machine.
func (m *machine) starving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.service.alive(time.Since(m.began))
}

// expectProgress sets a deadline for the step that starts now: unless expectProgress is called
// again within limit, the watchdog restarts the machine. A limit of 0 removes the deadline.
func (m *machine) expectProgress(limit time.Duration) {
	m.updateService(func(s *service, now time.Duration) { s.expect(now, limit) })
}

func (m *machine) updateService(change func(s *service, now time.Duration)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.service, time.Since(m.began))
}
