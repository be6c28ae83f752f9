package appliance

import (
	"context"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"cairn/platform/appliance/network"
	"cairn/platform/appliance/timekeeping"
	"cairn/platform/clock"
)

// What the data partition remembers of the network and of time.
const (
	leasesFile = "leases"
	timeFile   = "time"
)

// connect has the machine find its place in the network, and the right time there. Both go on for as
// long as it runs.
func (m *machine) connect() {
	changed := make(chan struct{}, 1)
	m.clock.requests = make(chan timekeeping.Request)
	n := network.New(network.Config{
		Settings: m.wishes.settings.Network, Etc: "/etc", Leases: filepath.Join(dataDir, leasesFile), Machine: m.disk.table.ID.String(),
		Named: func(name string) {
			if err := unix.Sethostname([]byte(name)); err != nil {
				m.log.Warn("the machine has no name", "error", err)
			}
		},
		Changed: func(s network.State) {
			m.log.Info("network: " + strings.ReplaceAll(strings.TrimSpace(s.String()), "\n", "; "))
			m.network.Store(&s)
			select {
			case changed <- struct{}{}:
			default: // one is enough
			}
		},
	})
	go func() {
		if err := n.Run(context.Background()); err != nil {
			m.log.Error("the machine has no network", "error", err)
		}
	}()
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
		Synchronised: func(s timekeeping.Source) { m.clock.source.Store(&s) },
		Report:       func(what string) { m.log.Info("clock: " + what) },
	})
}
