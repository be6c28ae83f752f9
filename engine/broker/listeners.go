package broker

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"cairn/engine/access"
	"cairn/engine/access/authority"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/settings"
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
	for _, d := range b.cfg.Asked.listenerSpecs {
		l := kafkaserver.ListenerConfig{
			Name: d.Name, Address: d.Listen, AdvertisedHost: d.AdvertisedHost, AdvertisedPort: d.AdvertisedPort, Login: d.mechanisms,
		}
		if d.TLS() {
			p, err := b.policy(d.Listener)
			if err != nil {
				return nil, fmt.Errorf("listener %s: %w", d.Name, err)
			}
			l.TLS = p
		}
		if slices.Contains(d.mechanisms, access.OAuthBearer) {
			i, err := b.issuerOf(d.Listener)
			if err != nil {
				return nil, err
			}
			l.Token = i.check
		}
		list = append(list, l)
	}
	return list, nil
}

// policy returns the TLS policy of a listener. It uses the configured key and trust stores, and
// falls back to the node's own certificate and the cluster's CA.
func (b *Broker) policy(l settings.Listener) (*authority.Policy, error) {
	asked, err := l.TLSOf(b.cfg.Asked.Settings)
	if err != nil {
		return nil, err
	}
	mapping, err := authority.ParseMapping(asked.Mapping)
	if err != nil {
		return nil, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	keys, err := b.openStores(l)
	if err != nil {
		return nil, err
	}
	p := &authority.Policy{
		Own: keys.own, Trusted: keys.trusted, Authority: b.deps.Certificates.Authority, Users: b.deps.Users, Mapping: mapping, Clients: asked.Clients,
		GoodClock: func() bool { return b.deps.KeptClock(b.deps.Clock.Now()) }, Now: func() time.Time { return b.deps.Clock.Now().Wall },
		VersionMin: asked.Versions[0], VersionMax: asked.Versions[1], Suites: asked.Suites,
	}
	if !keys.now.Load().key.Named() || p.Clients != tls.NoClientCert {
		b.deps.Certificates.Want()
	}
	b.stores = append(b.stores, keys)
	go keys.follow()
	return p, nil
}

// CertificateEnds returns the earliest expiry time of the certificates in the operator's stores, or
// the zero time if there are none.
func (b *Broker) CertificateEnds() (first time.Time) {
	for _, s := range b.stores {
		if ends := s.now.Load().Ends(); !ends.IsZero() && (first.IsZero() || ends.Before(first)) {
			first = ends
		}
	}
	return first
}

// NeedsClock returns the configured authentication methods that are unavailable while the clock is
// not synchronized.
func (b *Broker) NeedsClock() (ways []string) {
	if slices.ContainsFunc(b.cfg.Asked.listenerSpecs, func(d listenerSpec) bool { return slices.Contains(d.mechanisms, access.OAuthBearer) }) {
		ways = append(ways, "access tokens")
	}
	if b.cfg.Asked.Settings["delegation.token.secret.key"] != "" {
		ways = append(ways, "delegation tokens")
	}
	return ways
}
