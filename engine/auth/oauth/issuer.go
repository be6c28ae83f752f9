// Package oauth validates the access tokens of one Kafka listener. It downloads the token issuer's
// public keys (JWKS), keeps them up to date, and reports why logins fail. The rules for tokens and
// keys are in package bearer.
//
// Each Issuer runs one goroutine, which ends with the context that is passed to Start.
package oauth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"cairn/engine/auth/bearer"
)

const (
	// reloadIntervalMin is the minimum time between a successful load and a reload that a token
	// with an unknown key causes. Any unauthenticated client can send such a token.
	reloadIntervalMin = 10 * time.Second
	// fileInterval is the maximum time between two reads of a JWKS that is a local file.
	fileInterval = 10 * time.Second
)

var (
	errNotLoaded = errors.New("the token issuer's keys have not been loaded yet")
	errBadTime   = errors.New("the token's expiry cannot be checked because the node's clock is not synchronized")
)

// Deps are the dependencies of an Issuer.
type Deps struct {
	// Now returns the wall clock's time, and whether the clock is synchronized.
	Now func() (now time.Time, synchronized bool)
	Log *slog.Logger
	// Dial connects to the issuer. If it is nil, net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Issuer validates access tokens against the cached keys of their issuer. Its methods are safe for
// concurrent use.
type Issuer struct {
	listener string
	cfg      bearer.Config
	deps     Deps
	source   *source

	state            atomic.Pointer[state]
	reload           chan struct{} // signals that a token named an unknown key; capacity 1
	audienceRejected atomic.Bool   // a token was rejected because no audience is configured
}

// state is the outcome of the attempts to load the keys.
type state struct {
	keys *bearer.Keys // nil if no token can be verified
	err  error        // of the last attempt
}

// New returns the Issuer of a listener, which has no keys until Start is called. It returns an
// error if the trust store for the issuer's HTTPS server cannot be read.
func New(listener string, cfg bearer.Config, deps Deps) (*Issuer, error) {
	source, err := newSource(cfg, deps)
	if err != nil {
		return nil, err
	}
	i := &Issuer{listener: listener, cfg: cfg, deps: deps, source: source, reload: make(chan struct{}, 1)}
	i.state.Store(&state{})
	return i, nil
}

// Check validates a listener's configuration without using the network, and returns the messages of
// Problems.
func Check(listener string, cfg bearer.Config) (problems []string, err error) {
	i, err := New(listener, cfg, Deps{})
	if err != nil {
		return nil, err
	}
	if i.source.isFile() {
		i.load(context.Background())
	}
	failures, warnings := i.Problems()
	return append(failures, warnings...), nil
}

// Start loads the keys, and keeps reloading them in the background until ctx is done. An
// unreachable issuer is retried rather than fatal, because its machine may still be starting.
func (i *Issuer) Start(ctx context.Context) {
	i.load(ctx)
	go i.follow(ctx)
}

func (i *Issuer) follow(ctx context.Context) {
	interval := i.cfg.Refresh
	if i.source.isFile() {
		interval = min(interval, fileInterval)
	}
	for backoff := i.cfg.Backoff; ; {
		failed := i.state.Load().err != nil
		if failed {
			wait(ctx, backoff, nil)
			backoff = min(2*backoff, i.cfg.BackoffMax)
		} else {
			wait(ctx, min(interval, reloadIntervalMin), nil)
			wait(ctx, interval-reloadIntervalMin, i.reload)
			backoff = i.cfg.Backoff
		}
		i.load(ctx)
		switch err := i.state.Load().err; {
		case ctx.Err() != nil:
			return
		case err != nil && !failed:
			i.deps.Log.Warn("cannot reload the keys for access tokens; retrying", "listener", i.listener, "error", err)
		case err == nil && failed:
			i.deps.Log.Info("loaded the keys for access tokens", "listener", i.listener)
		}
	}
}

// wait returns after the duration, when early is signaled, or when ctx is done.
func wait(ctx context.Context, d time.Duration, early <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	case <-early:
	}
}

// load reads the JWKS. If that fails, the previous keys stay in use. A valid JWKS without keys
// does replace them, because publishing such a JWKS is how an issuer revokes its last key.
func (i *Issuer) load(ctx context.Context) {
	var keys bearer.Keys
	text, err := i.source.read(ctx)
	if err == nil {
		keys, err = bearer.ParseKeys(text)
	}
	switch {
	case err == nil:
		i.state.Store(&state{keys: &keys})
	case errors.Is(err, bearer.ErrNoKeys):
		i.state.Store(&state{err: err})
	default:
		i.state.Store(&state{keys: i.state.Load().keys, err: err})
	}
}

// CheckToken implements auth.TokenCheck.
func (i *Issuer) CheckToken(token string) (name string, expiry time.Time, err error) {
	keys := i.state.Load().keys
	now, synchronized := i.deps.Now()
	switch {
	case !synchronized:
		return "", expiry, errBadTime
	case keys == nil:
		return "", expiry, errNotLoaded
	}
	name, expiry, err = keys.Check(token, i.cfg.Rules, now)
	switch {
	case errors.Is(err, bearer.ErrKey):
		select {
		case i.reload <- struct{}{}:
		default:
		}
	case errors.Is(err, bearer.ErrNoExpectedAudience):
		i.audienceRejected.Store(true)
	}
	return name, expiry, err
}

// Problems returns messages for the operator. A failure means that clients cannot log in.
func (i *Issuer) Problems() (failures, warnings []string) {
	add := func(list *[]string, format string, args ...any) {
		*list = append(*list, "listener "+i.listener+": "+fmt.Sprintf(format, args...))
	}
	switch s := i.state.Load(); {
	case s.err != nil && s.keys == nil:
		add(&failures, "OAUTHBEARER logins fail because the keys for access tokens cannot be loaded from %s: %v; %s", i.source, s.err, remedy(s.err))
	case s.err != nil:
		add(&warnings, "the keys for access tokens cannot be reloaded from %s, so the previous keys stay in use: %v; %s", i.source, s.err, remedy(s.err))
	}
	const audienceRemedy = "set sasl.oauthbearer.expected.audience to the audience that the issuer uses for this cluster, " +
		"or set sasl.oauthbearer.allow.unverified.audience = true to also accept tokens that were issued for other services"
	switch rules := i.cfg.Rules; {
	case i.audienceRejected.Load():
		add(&failures, "access tokens with an aud claim have been rejected because no audience is configured: %s", audienceRemedy)
	case rules.StrictAudience && len(rules.Audiences) == 0:
		add(&warnings, "access tokens with an aud claim are rejected because no audience is configured: %s", audienceRemedy)
	}
	if i.cfg.Rules.Issuer == "" && !i.cfg.AnyIssuer {
		add(&warnings, "the iss claim of access tokens is not checked: set sasl.oauthbearer.expected.issuer, "+
			"or set sasl.oauthbearer.allow.unverified.issuer = true if the keys in the JWKS belong to one issuer only")
	}
	return failures, warnings
}
