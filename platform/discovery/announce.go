package discovery

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// refreshInterval is how often the Announcer checks for changed interfaces and addresses, and for
// another mDNS responder on this machine.
const refreshInterval = 3 * time.Second

// Announcer responds to mDNS queries for this machine's services until it is closed.
type Announcer struct {
	host         string
	floating     netip.Addr
	ownsHostName bool
	log          *slog.Logger
	changed      chan struct{} // capacity 1; signals a call of Set
	cancel       context.CancelFunc
	done         chan struct{}

	mu       sync.Mutex // protects services
	services []Service

	// The fields below are owned by the run goroutine.
	stations   map[stationKey]*station
	lastLogged string // the last message logged
}

// stationKey identifies an mDNS responder socket (a station) by interface index and address family.
type stationKey struct {
	index int
	ipv4  bool
}

// Announce starts an mDNS responder for the services that are later passed to Announcer.Set. The
// responder also answers queries for the given host name plus ".local", such as "cairn-ab12.local".
// That name must be unique on the network. It must also differ from the machine's own host name,
// which the system's responder may serve.
//
// Interfaces and addresses may change at any time. While another program is bound to the mDNS port,
// the Announcer sends no responses: see the package comment.
func (n *Network) Announce(host string, log *slog.Logger) *Announcer {
	ctx, cancel := context.WithCancel(context.Background())
	a := &Announcer{host: domain(host), floating: n.Floating, ownsHostName: n.OwnsHostName, log: log, changed: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{})}
	go a.run(ctx)
	return a
}

// Set replaces the announced services. A service without addresses is announced with this machine's
// current addresses. An invalid service is logged and skipped.
func (a *Announcer) Set(services []Service) {
	services = slices.DeleteFunc(slices.Clone(services), func(s Service) bool {
		err := s.check()
		if err != nil {
			a.log.Warn("cannot announce a service", "error", err)
		}
		return err != nil
	})
	a.mu.Lock()
	a.services = services
	a.mu.Unlock()
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// Close withdraws the services. It returns nil.
func (a *Announcer) Close() error {
	a.cancel()
	<-a.done
	return nil
}

func (a *Announcer) run(ctx context.Context) {
	defer close(a.done)
	defer a.stop()
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for {
		a.refresh()
		select {
		case <-a.changed:
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// refresh brings the per-interface mDNS responders up to date with the services and the network
// interfaces.
func (a *Announcer) refresh() {
	a.mu.Lock()
	services := a.services // Set replaces the slice and never modifies it
	a.mu.Unlock()
	interfaces, err := multicastInterfaces()
	if err != nil || len(interfaces) == 0 || len(services) == 0 {
		a.stop()
		return
	}
	others, err := portUsers()
	if err != nil {
		a.stop()
		a.logChange("cannot tell whether UDP port 5353 is in use, so this node is not announced over mDNS", "error", err)
		return
	}
	if len(others) > 0 {
		a.stop()
		a.logChange("another program uses UDP port 5353 and must announce this node; Avahi does so if /etc/avahi/services/cairn.service exists")
		return
	}
	if err := a.update(interfaces, services); len(a.stations) > 0 {
		a.logChange("announcing this node on the network", "name", strings.TrimSuffix(a.host, "."))
	} else if err != nil {
		a.logChange("cannot announce this node on the network yet", "error", err)
	}
}

// update keeps one mDNS responder running for each interface and address family that has an
// address. If any responder fails to start, update returns the last error, and the next refresh
// tries again.
func (a *Announcer) update(interfaces []net.Interface, services []Service) (last error) {
	machine := slices.DeleteFunc(reachable(), func(own netip.Addr) bool { return own == a.floating })
	kept := map[stationKey]*station{}
	for _, i := range interfaces {
		near, _ := networks(i) // a removed interface has no addresses
		near = without(near, a.floating)
		var link []netip.Addr
		for _, p := range near[:min(len(near), addressesMax)] {
			link = append(link, p.Addr())
		}
		z := newZone(a.host, services, link, machine)
		if a.ownsHostName {
			z.addAlias(LocalName()+".", a.host)
		}
		for _, group := range groups(near) {
			key := stationKey{i.Index, group.To4() != nil}
			s := a.stations[key]
			if s == nil {
				var err error
				if s, err = openStation(i, group); err != nil {
					last = err
					continue
				}
			}
			delete(a.stations, key)
			kept[key] = s
			s.set(z, near)
		}
	}
	a.stop()
	a.stations = kept
	return last
}

func (a *Announcer) stop() {
	for _, s := range a.stations {
		s.close()
	}
	a.stations = nil
}

// logChange logs a message unless it repeats the previous message.
func (a *Announcer) logChange(what string, arguments ...any) {
	if what != a.lastLogged {
		a.lastLogged = what
		a.log.Info(what, arguments...)
	}
}

// LocalName returns this machine's host name in the domain .local.
func LocalName() string {
	name, _ := os.Hostname() // it cannot fail on Linux
	name, _, _ = strings.Cut(strings.ToLower(name), ".")
	return cmp.Or(name, "localhost") + ".local"
}
