package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	"cairn/engine/access"
	"cairn/engine/access/bearer"
	"cairn/engine/broker/settings"
	"cairn/platform/clock"
	"cairn/platform/observe"
)

// openDelegations enables delegation tokens (KIP-48) if delegation.token.secret.key is set, and
// starts removing expired tokens periodically.
func (b *Broker) openDelegations(set *settings.Broker) {
	d := access.NewDelegations(b.deps.Tokens, access.DelegationRules{
		Key:  b.cfg.Asked.Settings["delegation.token.secret.key"],
		Last: set.Milliseconds("delegation.token.max.lifetime.ms"), Each: set.Milliseconds("delegation.token.expiry.time.ms"),
	})
	if d == nil || b.deps.Users == nil {
		return
	}
	b.deps.Users.Tokens = d
	again := time.NewTicker(set.Milliseconds("delegation.token.expiry.check.interval.ms"))
	go func() {
		defer again.Stop()
		for {
			select {
			case <-b.running.Done():
				return
			case <-again.C:
				if now := b.deps.Clock.Now(); b.deps.KeptClock(now) {
					d.Sweep(b.running, now.Wall)
				}
			}
		}
	}()
}

// issuer validates a listener's OAuth access tokens against the token issuer's public keys (JWKS),
// which it caches.
type issuer struct {
	where string // URL of the JWKS: file, http or https
	rules bearer.Rules
	again time.Duration // refresh interval of the keys

	clock clock.Clock
	good  func(clock.Now) bool
	log   *observe.Observer
	keys  atomic.Pointer[bearer.Keys]
	want  chan struct{} // requests a refresh when a token names an unknown key; capacity 1
}

const (
	// keysRetryInterval is the delay after a failed refresh. It also rate-limits the refreshes
	// caused by unknown key ids, which any unauthenticated client can send.
	keysRetryInterval = 10 * time.Second
	keysTimeout       = 10 * time.Second
)

// issuerOf creates the issuer of a listener, loads its keys and keeps refreshing them. An
// unreachable JWKS endpoint is retried rather than fatal, because its machine may still be
// starting.
func (b *Broker) issuerOf(l settings.Listener) (*issuer, error) {
	asked, err := l.TokensOf(b.cfg.Asked.Settings)
	if err != nil {
		return nil, err
	}
	i := &issuer{
		where: asked.Keys, rules: asked.Rules, again: asked.Refresh, clock: b.deps.Clock, good: b.deps.KeptClock, log: b.deps.Observer,
		want: make(chan struct{}, 1),
	}
	if err := i.refresh(b.running); err != nil {
		i.log.Log.Error("cannot load the keys for access tokens; OAUTHBEARER authentication fails until they are loaded", "listener", l.Name, "error", err)
	}
	go i.follow(b.running, l.Name)
	return i, nil
}

// follow refreshes the keys until the broker stops.
func (i *issuer) follow(ctx context.Context, listener string) {
	pause := i.again
	if i.keys.Load() == nil {
		pause = keysRetryInterval
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		case <-i.want:
		}
		pause = i.again
		if err := i.refresh(ctx); err != nil && ctx.Err() == nil {
			i.log.Log.Warn("cannot refresh the keys for access tokens; the previous keys stay in use", "listener", listener, "error", err)
			pause = keysRetryInterval
		}
		select { // rate-limits the refreshes that a flood of unknown key ids triggers
		case <-ctx.Done():
			return
		case <-time.After(min(keysRetryInterval, i.again)):
		}
	}
}

// refresh loads and parses the keys.
func (i *issuer) refresh(ctx context.Context) error {
	text, err := i.read(ctx)
	if err != nil {
		return fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
	}
	keys, err := bearer.ParseKeys(text)
	if err != nil {
		return fmt.Errorf("%s: %w", i.where, err)
	}
	i.keys.Store(&keys)
	return nil
}

func (i *issuer) read(ctx context.Context) ([]byte, error) {
	u, err := url.Parse(i.where)
	if err != nil {
		return nil, err
	}
	if u.Scheme == "file" {
		f, err := os.Open(u.Path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		return io.ReadAll(io.LimitReader(f, bearer.KeysBytesMax+1))
	}
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, i.where, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responded with %s", i.where, resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, bearer.KeysBytesMax+1))
}

var (
	errNoKeys  = errors.New("the token issuer's keys have not been loaded yet")
	errBadTime = errors.New("the token's expiry cannot be checked because the node's clock is not synchronized")
)

// check implements access.TokenCheck.
func (i *issuer) check(token string) (name string, ends time.Time, err error) {
	keys, now := i.keys.Load(), i.clock.Now()
	switch {
	case !i.good(now):
		return "", ends, errBadTime
	case keys == nil:
		return "", ends, errNoKeys
	}
	name, ends, err = keys.Check(token, i.rules, now.Wall)
	if errors.Is(err, bearer.ErrKey) {
		select {
		case i.want <- struct{}{}:
		default:
		}
	}
	return name, ends, err
}
