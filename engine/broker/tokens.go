package broker

import (
	"context"
	"fmt"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/oauth"
	"cairn/engine/kafka/settings"
)

// openDelegations enables delegation tokens (KIP-48) if delegation.token.secret.key is set, and
// starts removing expired tokens periodically.
func (b *Broker) openDelegations(set *settings.Broker) {
	d := auth.NewDelegations(b.deps.Tokens, auth.DelegationRules{
		Key:  b.cfg.Operator.Settings["delegation.token.secret.key"],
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
				if now := b.deps.Clock.Now(); now.Undisputed() && b.deps.KeptClock(now) {
					d.Sweep(b.running, now.Wall)
				}
			}
		}
	}()
}

// startIssuer starts loading the keys with which a listener validates OAuth access tokens.
func startIssuer(ctx context.Context, l settings.Listener, values map[string]string, deps Deps) (*oauth.Issuer, error) {
	configured, err := l.TokensOf(values)
	if err != nil {
		return nil, err
	}
	issuer, err := oauth.New(l.Name, configured, oauth.Deps{Dial: deps.Dial, Log: deps.Observer.Log, Now: func() (time.Time, bool) {
		now := deps.Clock.Now()
		return now.ForCredentials(), deps.KeptClock(now)
	}})
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	issuer.Start(ctx)
	return issuer, nil
}
