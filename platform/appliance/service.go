package appliance

import (
	"strconv"
	"strings"
	"time"
)

const (
	// progressTime is what the node is told of the watchdog (WATCHDOG_USEC in sd_notify(3)). It gives a
	// sign of life six times as often, until one of its parts has made no progress for half of it
	// (platform/service): a flush of a bad card may take as long as that.
	progressTime = 120 * time.Second
	// silenceMax is after what time without a sign of life the machine is restarted.
	silenceMax = progressTime / 4
	// stopMax is how long the node may take to stop. A disk that does not answer would hold it for ever.
	stopMax = 5 * time.Minute
)

// service is what the node says of itself, in the protocol that it speaks with systemd on other
// machines (sd_notify(3)). It is pure: now is the time since the machine's start.
type service struct {
	// progress is when the node last said that it makes progress. While it opens its data, or waits
	// for the others of its cluster, it says nothing of that.
	progress time.Duration
	watched  bool
	stopping time.Duration // since when; 0: it does not stop

	// The machine's own work can hang on a disk too, while the node is not running or is idle.
	deadline      time.Duration // of the current step; 0: none
	probeDeadline time.Duration // of the running write test; 0: none is running
}

// hear takes one message.
func (s *service) hear(message string, now time.Duration) {
	for line := range strings.Lines(message) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch name {
		case "WATCHDOG":
			s.watched, s.progress = true, now
		case "STOPPING":
			s.watched, s.stopping = false, now
		}
	}
}

// expect starts a step of the machine's own that must end within limit; 0: there is no such step.
// Meanwhile the node's messages do not count: it is not running, or was told to stop.
func (s *service) expect(now, limit time.Duration) {
	s.deadline = 0
	if limit > 0 {
		s.deadline = now + limit
	}
}

// alive tells whether the machine should go on.
func (s *service) alive(now time.Duration) bool {
	if s.deadline != 0 {
		return now < s.deadline
	}
	return (!s.watched || now-s.progress < silenceMax) && (s.stopping == 0 || now-s.stopping < stopMax) &&
		(s.probeDeadline == 0 || now < s.probeDeadline)
}

// environment is what tells the node that somebody listens, and what they want to hear.
func environment(socket string) map[string]string {
	return map[string]string{
		"NOTIFY_SOCKET":     socket,
		"RUNTIME_DIRECTORY": runtimeDir,
		"WATCHDOG_USEC":     strconv.FormatInt(progressTime.Microseconds(), 10),
	}
}
