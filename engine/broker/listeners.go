package broker

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/auth/policy"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/listenerkeys"
	"cairn/engine/kafka/settings"
)

// Certificates supplies the TLS certificates that listeners use if the operator configures no key
// store or trust store.
type Certificates struct {
	// Own returns the node's certificate for a connection.
	Own func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// Authority returns the cluster's CA, or nil while it is not known.
	Authority func() *authority.Authority
	// Want asks the cluster to create a CA if it has none yet.
	Want func()
}

// listeners returns the listener configurations for the Kafka server.
func (b *Broker) listeners() (list []kafkaserver.ListenerConfig, err error) {
	for _, d := range b.cfg.Operator.listenerSpecs {
		l := kafkaserver.ListenerConfig{
			Name: d.Name, Address: d.Listen, AdvertisedHost: d.AdvertisedHost, AdvertisedPort: d.AdvertisedPort, Login: d.mechanisms,
			Declared: d.port.Declared,
		}
		if d.TLS() {
			p, err := b.policy(d.Listener)
			if err != nil {
				return nil, fmt.Errorf("listener %s: %w", d.Name, err)
			}
			if l.Declared == policy.OwnTLS { // it enforces no ACLs, so a user's certificate must not open it
				p.Authority = func() *authority.Authority { return nil }
			}
			if l.TLS, l.CertificateLogin = p, d.CertificateLogin; l.CertificateLogin {
				l.TLS = authority.Lenient{Policy: p}
			}
		}
		if slices.Contains(d.mechanisms, auth.OAuthBearer) {
			i, err := startIssuer(b.running, d.Listener, b.cfg.Operator.Settings, b.deps)
			if err != nil {
				return nil, err
			}
			l.Token, b.issuers = i.CheckToken, append(b.issuers, i)
		}
		list = append(list, l)
	}
	failures, warnings := b.ListenerProblems()
	for _, text := range failures {
		b.deps.Observer.Log.Error(text)
	}
	for _, text := range warnings {
		b.deps.Observer.Log.Warn(text)
	}
	return list, nil
}

// policy returns the TLS policy of a listener. It uses the configured key and trust stores, and
// falls back to the node's own certificate and the cluster's CA.
func (b *Broker) policy(l settings.Listener) (*authority.Policy, error) {
	configured, err := l.TLSOf(b.cfg.Operator.Settings)
	if err != nil {
		return nil, err
	}
	mapping, err := authority.ParseMapping(configured.Mapping)
	if err != nil {
		return nil, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	keys, err := listenerkeys.Open(l, b.effectiveSettings())
	if err != nil {
		return nil, err
	}
	own := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if keys.HasKey() {
			return keys.Certificate(hello)
		}
		return b.deps.Certificates.Own(hello)
	}
	p := &authority.Policy{
		Own: own, Trusted: keys.Trusted, TrustedNames: keys.TrustedNames,
		Authority: b.deps.Certificates.Authority, Users: b.deps.Users, Mapping: mapping, Clients: configured.Clients,
		GoodClock: func() bool { return b.deps.KeptClock(b.deps.Clock.Now()) }, Now: func() time.Time { return b.deps.Clock.Now().ForCredentials() },
		Earliest: b.deps.EarliestTime, VersionMin: configured.Versions[0], VersionMax: configured.Versions[1], Suites: configured.Suites,
	}
	if !keys.HasKey() || p.Clients != tls.NoClientCert {
		b.deps.Certificates.Want()
	}
	b.stores = append(b.stores, keys)
	go keys.Follow(b.running, b.effectiveSettings, b.deps.Observer.Log)
	return p, nil
}

// ListenerProblems returns messages about the listeners' key stores and OAuth settings. A failure
// means that clients cannot connect or log in.
func (b *Broker) ListenerProblems() (failures, warnings []string) {
	add := func(f, w []string) { failures, warnings = append(failures, f...), append(warnings, w...) }
	for _, s := range b.stores {
		add(s.Problems())
	}
	for _, i := range b.issuers {
		add(i.Problems())
	}
	return failures, warnings
}

// CertificateEnds returns the earliest expiry time of the certificates in the operator's stores, or
// the zero time if there are none.
func (b *Broker) CertificateEnds() (first time.Time) {
	for _, s := range b.stores {
		if ends := s.Expiry(); !ends.IsZero() && (first.IsZero() || ends.Before(first)) {
			first = ends
		}
	}
	return first
}

// NeedsClock returns the configured authentication methods that are unavailable while the clock is
// not synchronized.
func (b *Broker) NeedsClock() (ways []string) {
	if slices.ContainsFunc(b.cfg.Operator.listenerSpecs, func(d listenerSpec) bool { return slices.Contains(d.mechanisms, auth.OAuthBearer) }) {
		ways = append(ways, "access tokens")
	}
	if b.cfg.Operator.Settings["delegation.token.secret.key"] != "" {
		ways = append(ways, "delegation tokens")
	}
	return ways
}
