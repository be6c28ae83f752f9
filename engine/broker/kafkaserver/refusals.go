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

// remoteRefusalsKept is how long RefusedAddresses lists an address. A refused client keeps retrying.
const remoteRefusalsKept = 10 * time.Minute

// noteRemoteRefusal records the refusal of a plaintext client, if the listener would serve the same
// client on loopback.
func (s *Server) noteRemoteRefusal(cfg *ListenerConfig, from netip.Addr) {
	if s.ruleFor(cfg, true).Check(false, false) == nil {
		s.remoteRefusals.add(s.deps.Clock.Now().Mono, RefusedClient{Address: from.String()})
	}
}

// RefusedAddresses returns the addresses of the clients that were repeatedly refused only because
// they are not on loopback.
func (s *Server) RefusedAddresses() (addresses []string) {
	now := s.deps.Clock.Now().Mono
	s.remoteRefusals.mu.Lock()
	defer s.remoteRefusals.mu.Unlock()
	for _, c := range s.remoteRefusals.clients {
		if c.Count >= refusalsMin && now-c.last < remoteRefusalsKept {
			addresses = append(addresses, c.Address)
		}
	}
	return addresses
}
