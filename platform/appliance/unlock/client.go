package unlock

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/platform/appliance/status"
	"cairn/platform/appliance/tang"
	"cairn/platform/appliance/vault"
)

const (
	requestTimeout = 5 * time.Second
	hintsMax       = 8 // for each peer
)

var errDeleted = errors.New("has deleted its key for this machine, which was probably evicted or removed")

// Client asks other machines. It is safe for concurrent use.
type Client struct {
	Vault *vault.Vault
	Dial  func(ctx context.Context, network, address string) (net.Conn, error)

	mu    sync.Mutex // protects hints; nothing blocks while it is held
	hints map[int32][]netip.Addr
}

// Hint adds an address at which the peer with that ID may be.
func (c *Client) Hint(peer string, at netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hints == nil {
		c.hints = map[int32][]netip.Addr{}
	}
	for node, slot := range c.Vault.Record().Slots {
		if known := c.hints[node]; slot.Peer == peer && !slices.Contains(slices.Concat(slot.Addresses, known), at) {
			c.hints[node] = slices.Concat(known[max(len(known)-hintsMax+1, 0):], []netip.Addr{at})
		}
	}
}

// Try asks all peers at once. It returns the node that has unlocked the vault, or else 0 and a reason for
// each peer.
func (c *Client) Try(ctx context.Context) (by int32, reasons []string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slots := c.Vault.Record().Slots
	nodes := slices.Sorted(maps.Keys(slots))
	for i, err := range each(nodes, func(node int32) error { return c.request(ctx, node, slots[node], cancel) }) {
		if err == nil {
			return nodes[i], nil
		}
		reasons = append(reasons, fmt.Sprintf("node %d %v", nodes[i], err))
	}
	return 0, reasons
}

// request tries all addresses of a peer. Its error completes a sentence about that peer.
func (c *Client) request(ctx context.Context, node int32, slot vault.Slot, unlocked func()) error {
	recovery, err := tang.NewRecovery(slot.Public, slot.JWE)
	if err != nil {
		return fmt.Errorf("has an invalid slot on this machine: %w", err)
	}
	c.mu.Lock()
	addresses := slices.Concat(slot.Addresses, c.hints[node])
	c.mu.Unlock()
	results := each(addresses, func(at netip.Addr) error {
		_, body := c.send(ctx, http.MethodPost, at, recoverPath+tang.ID(slot.Public), recovery.Request)
		if strings.TrimSpace(string(body)) == deletedText+slot.Peer {
			return errDeleted
		}
		key, err := recovery.Finish(body)
		if err == nil {
			err = c.Vault.Unlock(key)
		}
		if err == nil {
			unlocked()
		}
		return err
	})
	switch {
	case slices.Contains(results, nil):
		return nil
	case slices.Contains(results, errDeleted):
		return errDeleted
	}
	return fmt.Errorf("does not respond on TCP port %d of %s", Port, strings.Trim(fmt.Sprint(addresses), "[]"))
}

// IsLocked reports whether another machine says that it is locked.
func (c *Client) IsLocked(ctx context.Context, peer status.Enrolment) bool {
	return slices.Contains(each(peer.Addresses, func(at netip.Addr) int {
		code, _ := c.send(ctx, http.MethodGet, at, lockedPath+peer.ID, nil)
		return code
	}), http.StatusNoContent)
}

// send returns status 0 if there is no response. It follows no redirect and uses no proxy.
func (c *Client) send(ctx context.Context, method string, at netip.Addr, path string, body []byte) (int, []byte) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "http://peer"+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil
	}
	r.Header.Set("Content-Type", tang.ContentType)
	dial := func(_ context.Context, network, _ string) (net.Conn, error) { // that context has no deadline
		return c.Dial(ctx, network, netip.AddrPortFrom(at, Port).String())
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, MaxResponseHeaderBytes: tang.MessageBytesMax}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return 0, nil
	}
	defer func() { _ = response.Body.Close() }()                              // read-only
	body, _ = io.ReadAll(io.LimitReader(response.Body, tang.MessageBytesMax)) // a partial body is invalid
	return response.StatusCode, body
}

// each calls f for all items concurrently.
func each[T, R any](items []T, f func(T) R) []R {
	results := make([]R, len(items))
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { results[i] = f(item) })
	}
	calls.Wait()
	return results
}
