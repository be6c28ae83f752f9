package appliance

import (
	"fmt"
	"log/slog"
	"slices"
	"time"
)

const (
	feedPause = 3 * time.Second
	// hardwareWait is how long the driver of a hardware watchdog has to appear before the kernel's
	// software watchdog is loaded. No device requests that module.
	hardwareWait = 5 * time.Second
	// watchdogsMax is how many of /dev/watchdog0, /dev/watchdog1, … are tried.
	watchdogsMax = 4
)

// watchdogs are those that the machine has armed: the first hardware watchdog that works, and the
// software watchdog if that was needed first. An armed watchdog cannot be stopped, so both are fed.
type watchdogs struct {
	open         func(device string) (*watchdog, error)
	loadSoftware func()
	log          *slog.Logger

	armed    []*watchdog
	attempts int // to arm a watchdog since the software watchdog was loaded
}

// arm looks for watchdogs until a hardware watchdog is armed. now is the time since the first call.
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
		if dog, err := w.open(device); err == nil { // otherwise its module may come later
			w.armed = append(w.armed, dog)
			w.log.Info("watchdog armed", "driver", dog.identity, "restarts after", dog.Time)
		}
	}
}

// guard feeds the machine's watchdogs for as long as the node makes progress. modules is for the
// use of this goroutine alone.
func (m *machine) guard(modules *hardware) {
	dogs := watchdogs{open: armWatchdog, loadSoftware: func() { modules.want("softdog") }, log: m.log}
	starving := false
	for began := time.Now(); ; time.Sleep(feedPause) {
		dogs.arm(time.Since(began))
		m.mu.Lock()
		alive := m.service.alive(time.Since(m.began))
		m.mu.Unlock()
		for _, dog := range dogs.armed {
			// The file stays open: closed, it is a sign of life, and stops some hardware for good
			// (drivers/watchdog/watchdog_dev.c, watchdog_release).
			if !alive && !starving {
				m.log.Error("the node makes no progress: the watchdog restarts the machine", "within", dog.Time)
			} else if alive {
				if err := dog.feed(); err != nil {
					m.log.Error("the watchdog takes no sign of life", "error", err)
				}
			}
		}
		starving = !alive
	}
}

// expectProgress lets the watchdog restart the machine unless the step that begins now is followed
// by another call within limit. A limit of 0 removes the deadline.
func (m *machine) expectProgress(limit time.Duration) {
	m.updateService(func(s *service, now time.Duration) { s.expect(now, limit) })
}

func (m *machine) updateService(change func(s *service, now time.Duration)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.service, time.Since(m.began))
}
