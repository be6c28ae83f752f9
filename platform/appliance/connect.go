package appliance

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/timekeeping"
	"cairn/platform/clock"
	"cairn/platform/host"
)

// Files on the data partition that store the DHCP leases and the last known time.
const (
	leasesFile = "leases"
	timeFile   = "time"
)

// connect starts network configuration and time synchronisation. Both run for the life of the
// process.
func (m *machine) connect() {
	changed, linkUp := make(chan struct{}, 1), make(chan struct{}, 1)
	go m.tuneLinks(linkUp)
	m.clock.requests = make(chan timekeeping.Request)
	m.startNetwork(m.settingsStore.settings.Network, filepath.Join(dataDir, leasesFile), m.moves.machineID(m.disk), changed, linkUp)
	go timekeeping.Run(context.Background(), timekeeping.Config{
		Clock: timekeeping.System(), Built: clock.Built(), File: filepath.Join(dataDir, timeFile), Changed: changed,
		Servers: func() timekeeping.Servers {
			s := m.network.Load()
			switch {
			case s == nil:
				return timekeeping.Servers{}
			case s.FromDHCP:
				return timekeeping.Servers{Learned: s.TimeServers}
			}
			return timekeeping.Servers{Set: s.TimeServers}
		},
		Peers: m.peerClocks, Requests: m.clock.requests,
		Synchronised: m.clock.setBy,
		Report:       func(what string) { m.log.Info("clock: " + what) },
	})
}

// machineID returns network.Config.Machine.
func (v *mover) machineID(system disk) string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return cmp.Or(v.state.Machine, system.table.ID.String())
}

// startNetwork signals the channels, which may be nil, after each change and for each new link.
func (m *machine) startNetwork(cards settings.Network, leases, id string, changed, linkUp chan<- struct{}) {
	n := network.New(network.Config{
		Settings: cards, Etc: "/etc", Leases: leases, Machine: id,
		Named: func(name string) {
			if err := unix.Sethostname([]byte(name)); err != nil {
				m.log.Warn("cannot set the host name", "error", err)
			}
		},
		Stalled: func(link string) { go m.rebootForNetwork(link) },
		Changed: func(s network.State) {
			before := m.network.Swap(&s)
			if before == nil || before.String() != s.String() {
				m.log.Info("network: " + strings.ReplaceAll(strings.TrimSpace(s.String()), "\n", "; "))
				publish(m.log, "network", networkProblems(s))
			}
			if hasNewLink(before, s) {
				wake(linkUp)
			}
			wake(changed)
		},
	})
	go func() {
		if err := n.Run(context.Background()); err != nil {
			m.log.Error("cannot configure the network", "error", err)
		}
	}()
}

// networkProblems returns what `cairn doctor` shows of the network.
func networkProblems(s network.State) (problems []host.Problem) {
	if len(s.Failures) > 0 {
		problems = append(problems, host.Problem{Kind: host.FailedRoute, Text: strings.Join(s.Failures, "; ")})
	}
	for _, l := range s.Links {
		if l.Reset {
			text := l.Name + " was reset, because it had a link but nothing responded; if the network was up, " +
				"try eee = false and offloads = false in its [[network.card]]"
			problems = append(problems, host.Problem{Kind: host.StalledNetwork, Text: text})
		}
	}
	return problems
}

// rebootForNetwork reboots a machine whose interface has stalled, unless it has done so too often.
func (m *machine) rebootForNetwork(link string) {
	if _, err := os.Stat(nodeDir); err != nil {
		return // a reboot would make an unclaimed machine claimable again, with no owner present
	}
	why := "nothing responds on " + link + ", even after resets"
	if record := boots.Load(); record == nil || !record.AllowReboot(time.Now()) {
		m.log.Error(why + ", and the machine has reached its limit of reboots")
		return
	}
	m.log.Error(why + ": restarting the machine")
	m.expectProgress(stopMax)
	m.report(why)
	m.ending.now(reboot)
}

// hasNewLink reports whether a link has carrier that had none in the earlier state, which may be nil.
func hasNewLink(before *network.State, now network.State) bool {
	return slices.ContainsFunc(now.Links, func(l network.LinkState) bool {
		return l.Connected && (before == nil || !slices.ContainsFunc(before.Links, func(b network.LinkState) bool { return b.Name == l.Name && b.Connected }))
	})
}

// wake signals a channel with a capacity of one, unless a signal is already pending.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
