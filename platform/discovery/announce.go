package discovery

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// lookPause is the pause between two looks for changed interfaces and addresses, and for another
// program that answers.
const lookPause = 3 * time.Second

// Announcer answers questions about this machine's services, until it is closed.
type Announcer struct {
	host   string
	log    *slog.Logger
	news   chan struct{} // holds one: Set was called
	cancel context.CancelFunc
	done   chan struct{}

	mu       sync.Mutex // protects services
	services []Service

	// What follows belongs to the goroutine of run.
	stations map[stationKey]*station
	said     string // last, in the log
}

// stationKey is an interface, by its index, and an address family.
type stationKey struct {
	index int
	ipv4  bool
}

// Announce begins to answer questions about this machine's services, which Set names. The machine
// answers to a name too: host, such as "cairn-ab12", with .local after it. That must be no other
// machine's name, and not this one's own, which the system may answer for.
//
// Interfaces and addresses may come and go. Where another program has the port of multicast DNS,
// nothing is answered: see the package's comment.
func (n *Network) Announce(host string, log *slog.Logger) *Announcer {
	ctx, cancel := context.WithCancel(context.Background())
	a := &Announcer{host: domain(host), log: log, news: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{})}
	go a.run(ctx)
	return a
}

// Set replaces all that is announced. A service without addresses has those of this machine, also
// when they change. One that cannot be announced is left out, and the log says why.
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
	case a.news <- struct{}{}:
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
	ticker := time.NewTicker(lookPause)
	defer ticker.Stop()
	for {
		a.look()
		select {
		case <-a.news:
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// look brings the stations up to date with the services and the interfaces.
func (a *Announcer) look() {
	a.mu.Lock()
	services := a.services // Set replaces it whole
	a.mu.Unlock()
	interfaces, err := neighbourhoods()
	if err != nil || len(interfaces) == 0 || len(services) == 0 {
		a.stop()
		return
	}
	others, err := takers()
	if err != nil {
		a.stop()
		a.say("cannot tell who has UDP port 5353, so this node does not announce itself", "error", err)
		return
	}
	if len(others) > 0 {
		a.stop()
		a.say("another program has UDP port 5353: it is to announce this node, as Avahi does where it has /etc/avahi/services/cairn.service")
		return
	}
	if err := a.update(interfaces, services); len(a.stations) > 0 {
		a.say("announcing this node on the network", "name", strings.TrimSuffix(a.host, "."))
	} else if err != nil {
		a.say("cannot announce this node on the network yet", "error", err)
	}
}

// update keeps one station for each interface and family that has an address. It returns the last
// error of one that did not open; the next look retries it.
func (a *Announcer) update(interfaces []net.Interface, services []Service) (last error) {
	machine := reachable()
	kept := map[stationKey]*station{}
	for _, i := range interfaces {
		near, _ := networks(i) // an interface that has gone has no addresses
		var link []netip.Addr
		for _, p := range near[:min(len(near), addressesMax)] {
			link = append(link, p.Addr())
		}
		z := newZone(a.host, services, link, machine)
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

// say logs what is news.
func (a *Announcer) say(what string, arguments ...any) {
	if what != a.said {
		a.said = what
		a.log.Info(what, arguments...)
	}
}
