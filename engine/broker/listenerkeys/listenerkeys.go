// Package listenerkeys holds the key store and the trust store of one Kafka listener. Both the files
// and the settings that name them may change while the node runs.
//
// The package starts no goroutine: the broker runs Follow on its own. Package keystore reads the
// files.
package listenerkeys

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/kafka/settings"
	"cairn/platform/keystore"
)

// refreshInterval is how often the files and the settings are checked for changes.
const refreshInterval = 2 * time.Second

// Stores holds a listener's key store and trust store, either of which may be absent. Its methods
// are safe for concurrent use.
type Stores struct {
	listener settings.Listener
	server   *tls.Config // the listener's TLS versions and cipher suites
	warnings []string    // about the listener's static settings
	current  atomic.Pointer[opened]
}

// sources names a key store and a trust store.
type sources struct{ key, trust keystore.Source }

type opened struct {
	sources
	*keystore.Keys
}

// Open reads the stores that the broker's settings name for a listener.
func Open(l settings.Listener, all map[string]string) (*Stores, error) {
	configured, err := l.TLSOf(all)
	if err != nil {
		return nil, err
	}
	o, err := sourcesOf(l, all).open()
	if err != nil {
		return nil, err
	}
	s := &Stores{
		listener: l, warnings: configured.Warnings,
		server: &tls.Config{MinVersion: max(configured.Versions[0], tls.VersionTLS12), MaxVersion: configured.Versions[1], CipherSuites: configured.Suites},
	}
	if !o.key.Named() && l.For(all)["ssl.keystore.certificate.chain"] != "" {
		s.warnings = append(s.warnings, "ssl.keystore.certificate.chain is ignored, and the node presents a certificate from the cluster's CA: also set ssl.keystore.key")
	}
	s.current.Store(o)
	return s, nil
}

func sourcesOf(l settings.Listener, all map[string]string) (s sources) {
	values := l.For(all)
	trimmed := func(name string) string { return strings.TrimSpace(values[name]) } // as in Kafka
	s.key = keystore.Source{
		Path: trimmed("ssl.keystore.location"), Type: trimmed("ssl.keystore.type"), Password: values["ssl.keystore.password"],
		KeyPassword: values["ssl.key.password"],
	}
	if text := values["ssl.keystore.key"]; text != "" {
		s.key.PEM = text + "\n" + values["ssl.keystore.certificate.chain"]
	}
	s.trust = keystore.Source{
		Path: trimmed("ssl.truststore.location"), PEM: values["ssl.truststore.certificates"], Type: trimmed("ssl.truststore.type"),
		Password: values["ssl.truststore.password"],
	}
	return s
}

func (s sources) open() (*opened, error) {
	keys, err := keystore.Open(s.key, s.trust)
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore and ssl.truststore: %w", err)
	}
	return &opened{s, keys}, nil
}

// HasKey reports whether a key store is configured.
func (s *Stores) HasKey() bool { return s.current.Load().key.Named() }

// Certificate returns the key store's certificate for a TLS handshake.
func (s *Stores) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	return s.current.Load().Certificate(hello)
}

// Trusted returns the CAs in the trust store, or nil if no trust store is configured.
func (s *Stores) Trusted() *x509.CertPool { return s.current.Load().Pool() }

// TrustedNames returns the DER-encoded names of the CAs in the trust store.
func (s *Stores) TrustedNames() [][]byte { return s.current.Load().TrustedNames() }

// Expiry returns the earliest expiry time of the certificates in the key store, or the zero time if
// there is no key store.
func (s *Stores) Expiry() time.Time { return s.current.Load().Ends() }

// Problems returns messages for the operator. A failure means that no client can connect.
func (s *Stores) Problems() (failures, warnings []string) {
	o, prefix := s.current.Load(), "listener "+s.listener.Name+": "
	if err := o.CheckServer(s.server); err != nil {
		failures = append(failures, prefix+"clients cannot connect with TLS: "+err.Error())
	}
	for _, text := range append(o.Warnings(), s.warnings...) {
		warnings = append(warnings, prefix+text)
	}
	if host := s.listener.AdvertisedHost; host != "" && o.key.Named() && !o.Covers(host) {
		warnings = append(warnings, fmt.Sprintf("%sthe certificate in %s does not cover the advertised host %s, so clients that verify host names "+
			"will reject it: get a certificate that has %[3]s as a subject alternative name", prefix, o.key, host))
	}
	return failures, warnings
}

// CheckChange returns an error if the proposed settings name stores that the listener cannot use.
func (s *Stores) CheckChange(proposed map[string]string) error {
	next := sourcesOf(s.listener, proposed)
	o, err := next.open()
	if err != nil || next.key == s.current.Load().key {
		return err
	}
	return o.CheckServer(s.server)
}

// Follow reloads the stores whenever a file or one of the broker's settings changes, until ctx is
// done. If the new stores cannot be read, the previous ones stay in use.
func (s *Stores) Follow(ctx context.Context, all func() map[string]string, log *slog.Logger) {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	lastLogged := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		changed, err := s.refresh(all())
		switch {
		case err != nil && err.Error() != lastLogged:
			log.Error("cannot reload the TLS key store or trust store; the previous keys stay in use", "listener", s.listener.Name, "error", err)
		case changed:
			log.Info("TLS keys reloaded", "listener", s.listener.Name)
		}
		if lastLogged = ""; err != nil {
			lastLogged = err.Error()
		}
	}
}

// refresh decrypts a store only if its settings or its file have changed, because deriving a key
// from the password can take a second on a small machine.
func (s *Stores) refresh(all map[string]string) (changed bool, err error) {
	current, next := s.current.Load(), sourcesOf(s.listener, all)
	if next == current.sources {
		return current.Refresh()
	}
	o, err := next.open()
	if err != nil {
		return false, err
	}
	s.current.Store(o)
	return true, nil
}
