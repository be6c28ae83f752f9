package kafkaserver

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// A client is reported from refusalsMin refusals on, because some probe for versions once. None
	// probes with Fetch, and some consumers stop silently after the first refusal. A client is
	// forgotten refusalsKept after the last one, which covers a job that runs every hour.
	refusalsMin       = 3
	refusalsKept      = 70 * time.Minute
	refusedClientsMax = 32
)

// versionError is a request in a version that is not served.
type versionError struct {
	api     *api
	version int16
}

// Error implements error.
func (e versionError) Error() string {
	return fmt.Sprintf("%s version %d; this node supports versions %d to %d", e.api.name, e.version, e.api.min, e.api.max)
}

// plausible tells a Kafka client from the bytes of a port scanner.
func (e versionError) plausible() bool { return e.version >= 0 && e.version < e.api.max+10 }

// RefusedClient is an address that keeps sending an unsupported request. ClientID is the latest one.
type RefusedClient struct {
	Address, ClientID, Request string
	Count                      int

	last    time.Duration
	isFetch bool
}

// refusals holds the clients that were refused most recently, the latest one last.
type refusals struct {
	mu      sync.Mutex // protects clients
	clients []RefusedClient
}

func (r *refusals) add(now time.Duration, c RefusedClient) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c.ClientID, c.Count, c.last = strings.Clone(c.ClientID), 1, now
	r.clients = slices.DeleteFunc(r.clients, func(old RefusedClient) bool {
		if old.Address == c.Address && now-old.last < refusalsKept {
			c.Count += old.Count
		}
		return old.Address == c.Address
	})
	r.clients = append(r.clients[max(len(r.clients)+1-refusedClientsMax, 0):], c)
}

// RefusedClients returns the clients that were disconnected for a request's version.
func (s *Server) RefusedClients() []RefusedClient {
	now := s.deps.Clock.Now().Mono
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.refusals.clients), func(c RefusedClient) bool {
		return (c.Count < refusalsMin && !c.isFetch) || now-c.last >= refusalsKept
	})
}

const (
	// A client is reported once it has been refused for remoteRefusalsSpan, without a pause longer than
	// remoteRefusalsPause. A mistyped command gives up sooner, and Kafka's clients retry more often.
	remoteRefusalsSpan  = time.Minute
	remoteRefusalsPause = 45 * time.Second
	// remoteRefusalsKept is how long RefusedAddresses then lists its address.
	remoteRefusalsKept = 10 * time.Minute
)

// refusedAddress is an address whose clients were refused without a long pause from since to last.
type refusedAddress struct {
	address     netip.Addr
	since, last time.Duration
	listedUntil time.Duration
}

// refusedAddresses holds the addresses that were refused most recently, the latest one last.
type refusedAddresses struct {
	mu  sync.Mutex // protects all
	all []refusedAddress
}

func (r *refusedAddresses) add(now time.Duration, from netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := refusedAddress{address: from, since: now, last: now}
	if i := slices.IndexFunc(r.all, func(old refusedAddress) bool { return old.address == from }); i >= 0 {
		a = r.all[i]
		r.all = slices.Delete(r.all, i, i+1)
	}
	if now-a.last > remoteRefusalsPause {
		a.since = now
	}
	a.last = now
	if now-a.since >= remoteRefusalsSpan {
		a.listedUntil = now + remoteRefusalsKept
	}
	r.all = append(r.all[max(len(r.all)+1-refusedClientsMax, 0):], a)
}

func (r *refusedAddresses) list(now time.Duration) (addresses []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.all {
		if now < a.listedUntil {
			addresses = append(addresses, a.address.String())
		}
	}
	return addresses
}

// noteRemoteRefusal records the refusal of a plaintext client, if the listener would serve the same
// client on loopback.
func (s *Server) noteRemoteRefusal(cfg *ListenerConfig, from netip.Addr) {
	if s.ruleFor(cfg, true).Check(false, false) == nil {
		s.remoteRefusals.add(s.deps.Clock.Now().Mono, from)
	}
}

// RefusedAddresses returns the addresses of the clients that keep being refused only because they are
// not on loopback.
func (s *Server) RefusedAddresses() []string { return s.remoteRefusals.list(s.deps.Clock.Now().Mono) }
