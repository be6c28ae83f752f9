package settings

import (
	"crypto/tls"
	"slices"
	"strings"
)

// tlsSettings are the settings that apply to TLS listeners.
var tlsSettings = []string{
	"ssl.cipher.suites", "ssl.client.auth", "ssl.enabled.protocols", "ssl.key.password", "ssl.keystore.certificate.chain", "ssl.keystore.key",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.principal.mapping.rules", "ssl.truststore.certificates",
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type",
}

// keyStoreSettings are the per-listener settings that can change at run time. Passwords are
// excluded, because dynamic settings are stored in the cluster, where other programs can read them.
var keyStoreSettings = []string{"ssl.keystore.location", "ssl.keystore.type", "ssl.truststore.location", "ssl.truststore.type"}

// NamesKeys reports whether name is a per-listener setting for the location or type of a key store
// or trust store.
func NamesKeys(name string) bool {
	_, setting, ok := splitListenerSetting(name)
	return ok && slices.Contains(keyStoreSettings, setting)
}

// TLS is a listener's TLS configuration. Fields that were not configured are zero.
type TLS struct {
	Versions [2]uint16 // minimum and maximum
	Suites   []uint16
	Clients  tls.ClientAuthType
	Mapping  string
}

var versions = map[string]uint16{"TLSV1.2": tls.VersionTLS12, "TLSV1.3": tls.VersionTLS13}

// TLSOf parses a listener's TLS settings. It does not load certificates.
func (l Listener) TLSOf(all map[string]string) (t TLS, err error) {
	values := l.For(all)
	for _, name := range split(values["ssl.enabled.protocols"]) {
		v, ok := versions[strings.ToUpper(strings.TrimSpace(name))]
		if !ok {
			return t, invalid("ssl.enabled.protocols", name, "this TLS version is unknown or insecure; the supported versions are TLSv1.2 and TLSv1.3")
		}
		if t.Versions[0] == 0 || v < t.Versions[0] {
			t.Versions[0] = v
		}
		t.Versions[1] = max(t.Versions[1], v)
	}
	known := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	for _, name := range split(values["ssl.cipher.suites"]) {
		name = strings.ToUpper(strings.TrimSpace(name))
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		if i < 0 {
			return t, invalid("ssl.cipher.suites", name, "this cipher suite is not supported")
		}
		t.Suites = append(t.Suites, known[i].ID)
	}
	// A SASL listener requests a client certificate only if its own per-listener setting says so
	// (KIP-684).
	auth := values["ssl.client.auth"]
	if l.Login() {
		auth = ""
		for name, value := range all {
			if listener, setting, ok := splitListenerSetting(name); ok && listener == l.Name && setting == "ssl.client.auth" {
				auth = value
			}
		}
	}
	t.Clients = map[string]tls.ClientAuthType{"required": tls.RequireAnyClientCert, "requested": tls.RequestClientCert}[strings.ToLower(auth)]
	t.Mapping = values["ssl.principal.mapping.rules"]
	return t, nil
}
