package bootlog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"cairn/platform/host"
)

const (
	day = 24 * time.Hour
	// shownFor is how long an unclean boot remains a finding.
	shownFor = 7 * day
	// repeatedMin unclean boots in a day are severe.
	repeatedMin = 3
	// rebootsMax limits the reboots for a stalled network in a day.
	rebootsMax = 3

	// Starving is what the machine logs when it stops feeding its watchdog.
	Starving = "the node is making no progress: the watchdog will restart the machine"
)

// History lists events, oldest first.
type History struct {
	Unclean []Event `json:"unclean"` // boots without a shutdown before them
	Reboots []Event `json:"reboots"` // for a stalled network
	Log     string  `json:"log"`     // the end of the log before the last unclean boot
}

// Event is a boot or a reboot.
type Event struct {
	Boot  string    `json:"boot"`
	Time  time.Time `json:"time"`
	Cause string    `json:"cause,omitempty"` // empty if it is unknown
}

// Recent reports whether the last unclean boot is still a finding.
func (h History) Recent(now time.Time) bool { return within(h.Unclean, now, shownFor) > 0 }

const notShutDown = "the machine was not shut down"

// Problems returns the findings. An unclean boot comes first.
func (h History) Problems(now time.Time) (problems []host.Problem) {
	if h.Recent(now) {
		last, count := h.Unclean[len(h.Unclean)-1], within(h.Unclean, now, day)
		text := fmt.Sprintf(notShutDown+" before its boot at %s: %s",
			last.Time.UTC().Format("2006-01-02 15:04 UTC"), cmp.Or(last.Cause, "it lost power, crashed or was reset"))
		if count > 1 {
			text += fmt.Sprintf("; %d boots were unclean in the last day", count)
		}
		// Viewers read findings but not the log, so the message's attributes are left out.
		earlierFinding := func(match []string) bool { return strings.HasPrefix(match[1], notShutDown) }
		if all := slices.DeleteFunc(message.FindAllStringSubmatch(h.Log, -1), earlierFinding); len(all) > 0 {
			text += fmt.Sprintf(`; cairn's last saved message was "%.120s"`, all[len(all)-1][1])
		}
		text += "; `cairn machine log` begins with the end of the previous log"
		problems = append(problems, host.Problem{Kind: host.UncleanBoot, Text: text, Severe: count >= repeatedMin})
	}
	if within(h.Reboots, now, day) > 0 {
		text := "the machine has rebooted in the last day, because nothing on its networks responded"
		problems = append(problems, host.Problem{Kind: host.StalledNetwork, Text: text})
	}
	return problems
}

// within counts the events near now. Those in the far future were dated by a wrong clock.
func within(events []Event, now time.Time, span time.Duration) (count int) {
	for _, e := range events {
		if now.Sub(e.Time).Abs() < span {
			count++
		}
	}
	return count
}

var (
	panicLine = regexp.MustCompile(`(?m)^[^=\n]*Kernel panic - not syncing: (.{0,200})`)
	message   = regexp.MustCompile(`level=[A-Z]+ msg="((?:[^"\\\n]|\\.)*)"`)
)

func cause(log string, e Evidence) string {
	if e.Crash != "" { // the kernel panics too when PID 1 exits
		return "cairn crashed"
	}
	if line := panicLine.FindStringSubmatch(log); line != nil {
		return "the kernel panicked (" + line[1] + ")"
	}
	if e.Watchdog || strings.Contains(log, Starving) {
		return "the watchdog reset it"
	}
	return ""
}

// merge joins the log that cairn saved and the one that the kernel saved, which may overlap.
func merge(saved, kernel string) string {
	if kernel == "" {
		return saved
	}
	return saved + "--- saved by the kernel ---\n" + kernel
}

// Pacer limits the writes of a log to flash: a burst after a quiet time, then one per saveInterval.
type Pacer struct{ paid time.Duration }

const (
	saveInterval = 10 * time.Minute
	saveBurst    = 20
)

// Allow reports whether to write now, and counts the write. The time is monotonic.
func (p *Pacer) Allow(now time.Duration) bool {
	if p.paid-now >= saveBurst*saveInterval {
		return false
	}
	p.paid = max(p.paid, now) + saveInterval
	return true
}
