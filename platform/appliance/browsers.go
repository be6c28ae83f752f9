package appliance

import (
	"log/slog"
	"net"
	"os"
	"time"

	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/setup"
	"cairn/platform/appliance/status"
	"cairn/platform/appliance/webserver"
)

// serveBrowsers owns port 80 while the node runs. The port has the setup for as long as that is
// needed, and otherwise redirects to the console.
func (m *machine) serveBrowsers(s settings.Settings) {
	scheme := "https"
	if s.Secret == "" {
		scheme = "http" // the node may have no certificate
	}
	if server := m.setup.Load(); server != nil {
		<-server.Ended()
	} else if s.Admin.Setup && m.program.Assets != nil && allowsSetup(setupMode(os.DirFS("/"))) {
		stop := redirectBrowsers(scheme, s.ConsolePort, m.log)
		if !m.awaitsAdmin() {
			return
		}
		stop()
		m.repeatSetup(s)
	}
	redirectBrowsers(scheme, s.ConsolePort, m.log)
}

// awaitsAdmin waits until the node serves, and reports whether its cluster has no admin.
func (m *machine) awaitsAdmin() bool {
	for ; m.ending.ctx.Err() == nil; m.ending.wait(time.Second) {
		if m.node.request("/readyz", nil, nil) != nil {
			continue
		}
		if found, err := m.node.hasAdmin(); err == nil {
			return !found
		}
	}
	return false
}

// repeatSetup offers the setup until it ends, or the cluster gets an admin in another way.
func (m *machine) repeatSetup(s settings.Settings) {
	deps := m.setupDeps()
	deps.SetClock = func(at time.Time) error { return m.setTime(status.TimeRequest{Time: at}) } // the node runs
	server, err := setup.Reopen(m.setupConfig(), deps, s)
	if err != nil {
		m.log.Error("cannot start the setup: put a cairn.toml with [admin] on the card", "error", err)
		return
	}
	m.setup.Store(server)
	for m.awaitsAdmin() {
		m.ending.wait(busyInterval)
	}
	if !server.Coordinates() {
		m.closeSetup()
	}
	<-server.Ended()
}

// redirectBrowsers does nothing if the console's port is empty.
func redirectBrowsers(scheme, port string, log *slog.Logger) (stop func()) {
	server := webserver.Redirect(scheme, port)
	if port != "" {
		if err := webserver.Start(server, "browser connection", net.Listen, log); err != nil {
			log.Warn("cannot redirect port 80 to the console", "error", err)
		}
	}
	return func() { _ = server.Close() } // the next listener reports a port that is still in use
}
