package zkservice

import (
	"context"
	"crypto/tls"
	"fmt"
	"time"

	"cairn/engine/auth/authority"
	"cairn/engine/ensemble/zkserver/zoocfg"
	"cairn/platform/keystore"
)

// reloadInterval is how often the key stores are checked for changes. A new certificate applies to
// new connections only.
const reloadInterval = 10 * time.Second

// SecureAddress returns the effective address of secureClientPort, or "" if there is none.
func (c Config) SecureAddress() string {
	_, address := c.security()
	return address
}

// security returns the effective security settings and the address of the TLS-only port.
//
// Without a zoo.cfg, the client port accepts both TLS and plaintext. Unless Strict is set, the
// security settings are ignored, and zkconfig.Ignored reports them.
func (c Config) security() (s zoocfg.Security, secureAddress string) {
	switch {
	case c.File == nil:
		s.TLS = zoocfg.TLS{Unified: true, Clients: tls.RequestClientCert}
	case c.Strict:
		return c.File.Security, c.File.SecureClientAddress
	}
	return s, ""
}

// TLS returns the effective TLS settings.
func (s *Service) TLS() zoocfg.TLS {
	security, _ := s.cfg.security()
	return security.TLS
}

// CertificateExpiry returns when the certificate from the operator's key store expires, or the zero
// time if there is none.
func (s *Service) CertificateExpiry() time.Time {
	if s.keys == nil {
		return time.Time{}
	}
	return s.keys.Ends()
}

// KeyStoreProblems returns messages about the operator's key store and trust store. A failure means
// that no client can connect with TLS.
func (s *Service) KeyStoreProblems() (failures, warnings []string) {
	if s.keys == nil {
		return nil, nil
	}
	return storeProblems(s.keys, s.TLS())
}

func storeProblems(keys *keystore.Keys, t zoocfg.TLS) (failures, warnings []string) {
	if err := keys.CheckServer(&tls.Config{MinVersion: max(t.VersionMin, tls.VersionTLS12), MaxVersion: t.VersionMax, CipherSuites: t.Suites}); err != nil {
		failures = append(failures, "ZooKeeper clients cannot connect with TLS: "+err.Error())
	}
	for _, text := range keys.Warnings() {
		warnings = append(warnings, "TLS for ZooKeeper clients: "+text)
	}
	return failures, warnings
}

// openTLS returns the TLS policy for clients. Without a key store, the
// node presents a certificate from the cluster's CA. Client certificates from that CA are accepted
// in addition to those that the trust store verifies.
func (s *Service) openTLS(deps Deps) (*authority.Policy, error) {
	security, address := s.cfg.security()
	t := &security.TLS
	if address == "" && !t.Unified { // only the cluster's security policy can turn TLS on
		return authority.Optional(deps.Accounts.CA.NodeCertificate, deps.Accounts.CA.Authority, deps.Accounts.Users), nil
	}
	keys, err := openStores(t)
	if err != nil {
		return nil, err
	}
	subjects, err := authority.ParseMapping("DEFAULT")
	if err != nil {
		return nil, err
	}
	ca := deps.Accounts.CA
	p := &authority.Policy{
		Own: ca.NodeCertificate, Authority: ca.Authority, Users: deps.Accounts.Users, Mapping: subjects, Clients: t.Clients,
		GoodClock: deps.ClockSynchronised, Now: func() time.Time { return deps.Clock.Now().ForCredentials() }, Earliest: deps.EarliestTime,
		VersionMin: t.VersionMin, VersionMax: t.VersionMax, Suites: t.Suites,
	}
	if t.Key.Path != "" {
		p.Own = keys.Certificate
		// With a zoo.cfg, start creating the cluster's CA now. Without one, the CA is created when
		// the first TLS client connects.
	} else if s.cfg.File != nil {
		ca.Request()
	}
	if t.Trust.Path != "" {
		p.Trusted, p.TrustedNames = keys.Pool, keys.TrustedNames
	}
	if t.Key.Path == "" && t.Trust.Path == "" {
		return p, nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.keys, s.stopReload = keys, cancel
	failures, warnings := s.KeyStoreProblems()
	for _, text := range failures {
		s.observer.Log.Error(text)
	}
	for _, text := range warnings {
		s.observer.Log.Warn(text)
	}
	go keys.Follow(ctx, reloadInterval, s.logReload)
	return p, nil
}

func (s *Service) logReload(changed bool, err error) {
	if changed {
		s.observer.Log.Info("reloaded the TLS keys for ZooKeeper clients")
	}
	if err != nil {
		s.observer.Log.Error("cannot reload the TLS keys for ZooKeeper clients; the previous keys stay in use", "error", err)
	}
}

func openStores(t *zoocfg.TLS) (*keystore.Keys, error) {
	keys, err := keystore.Open(storeSource(t.Key), storeSource(t.Trust))
	if err != nil {
		return nil, fmt.Errorf("ssl.keyStore and ssl.trustStore: %w", err)
	}
	return keys, nil
}

func storeSource(s zoocfg.Store) keystore.Source {
	return keystore.Source{Path: s.Path, Type: s.Type, Password: s.Password, PasswordPath: s.PasswordPath}
}
