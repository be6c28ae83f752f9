package zoocfg

import (
	"crypto/tls"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Security holds the TLS, SASL and audit settings.
type Security struct {
	TLS TLS
	// SASL and X509 allow the sasl and x509 schemes in ACLs (authProvider.*). X509 is also set
	// whenever TLS is enabled for clients.
	SASL, X509 bool
	// Required is sessionRequireClientSASLAuth or requireClientAuthScheme=sasl: clients must
	// authenticate with SASL.
	Required bool
	// SuperSubject is X509AuthenticationProvider.superUser, the super user's certificate subject.
	SuperSubject string
	// Passwords maps the DIGEST-MD5 users in the JAAS file to their passwords.
	Passwords map[string]string
	// SuperUsers lists the SASL user names that may do everything.
	SuperUsers []string
	// AllowFailed is allowSaslFailedClients: a client whose SASL login fails is served as an
	// unauthenticated client.
	AllowFailed bool
	// Audit is audit.enable.
	Audit bool
}

// TLS holds the ssl.* settings.
type TLS struct {
	// Unified is client.portUnification: clientPort accepts both TLS and plaintext.
	Unified bool
	// Key and Trust are the key store and the trust store. An empty Path means none.
	Key, Trust Store
	// Clients determines whether clients must present a certificate.
	Clients tls.ClientAuthType
	// FromAddress requires a client's certificate to list the address that the client connects
	// from.
	FromAddress bool
	// VersionMin, VersionMax and Suites are crypto/tls versions and cipher suites. 0 and nil select
	// that package's defaults.
	VersionMin, VersionMax uint16
	Suites                 []uint16
}

// Store is a key store or a trust store, as platform/keystore reads it.
type Store struct{ Path, Type, Password, PasswordPath string }

// securityProperties are the properties that this file reads, without their "zookeeper." prefix.
var securityProperties = []string{
	"client.portUnification", "ssl.keyStore.location", "ssl.keyStore.type", "ssl.keyStore.password", "ssl.keyStore.passwordPath",
	"ssl.trustStore.location", "ssl.trustStore.type", "ssl.trustStore.password", "ssl.trustStore.passwordPath", "ssl.protocol",
	"ssl.enabledProtocols", "ssl.ciphersuites", "ssl.clientAuth", "ssl.hostnameVerification", "ssl.clientHostnameVerification",
	"X509AuthenticationProvider.superUser", "SASLAuthenticationProvider.superPassword", "superUser", "superUser.1", "allowSaslFailedClients",
	"sessionRequireClientSASLAuth", "requireClientAuthScheme", "sasl.serverconfig", "authProvider.1", "audit.enable",
}

// providerPackage is the Java package of ZooKeeper's built-in authentication providers.
const providerPackage = "org.apache.zookeeper.server.auth."

// fatal notes a security setting that cairn cannot apply. The server then refuses to start.
func (l *loader) fatal(name, format string, args ...any) {
	l.c.Ignored = append(l.c.Ignored, IgnoredSetting{Name: name, Why: fmt.Sprintf(format, args...), Fatal: true})
}

func (l *loader) security() {
	c, s := l.c, &l.c.Security
	prop := func(key string) string { return c.Properties.String(propertyPrefix+key, "") }
	on := func(key string) bool { return c.Properties.Bool(propertyPrefix+key, false) }
	s.TLS.Unified = on("client.portUnification") && c.ClientAddress != ""
	if s.X509 = c.SecureClientAddress != "" || s.TLS.Unified; s.X509 {
		l.tls()
	}
	s.SuperSubject = prop("X509AuthenticationProvider.superUser")
	for _, key := range sortedKeys(c.Properties) {
		name, ours := strings.CutPrefix(key, propertyPrefix)
		value := c.Properties[key]
		switch {
		case ours && strings.HasPrefix(name, "authProvider."):
			l.provider(name, value)
		case ours && (name == "superUser" || strings.HasPrefix(name, "superUser.")) && value != "":
			s.SuperUsers = append(s.SuperUsers, value)
		}
	}
	for i := range c.Ignored {
		if u := &c.Ignored[i]; len(c.Servers) == 0 && (u.Name == "sslQuorum" || u.Name == "quorum.auth.enableSasl") {
			u.Why, u.Fatal = "this is a standalone node", false
		}
	}
	s.AllowFailed, s.Audit = on("allowSaslFailedClients"), on("audit.enable")
	l.jaas(prop("sasl.serverconfig"), prop("SASLAuthenticationProvider.superPassword"))
	l.enforce(on)
}

// provider applies one authProvider.* setting (ProviderRegistry).
func (l *loader) provider(name, class string) {
	switch strings.TrimPrefix(class, providerPackage) {
	case "SASLAuthenticationProvider":
		l.c.Security.SASL = true
	case "X509AuthenticationProvider":
		l.c.Security.X509 = true
	case "DigestAuthenticationProvider", "IPAuthenticationProvider":
	case "EnsembleAuthenticationProvider":
		if l.c.EnsembleNames == nil {
			l.c.EnsembleNames = []string{}
		}
	default:
		l.fatal(name, "provider %s is not supported: use SASLAuthenticationProvider, X509AuthenticationProvider, "+
			"DigestAuthenticationProvider, IPAuthenticationProvider or EnsembleAuthenticationProvider from %s*", class, providerPackage)
	}
}

// enforce reads the settings that make authentication mandatory, as ZooKeeper's
// AuthenticationHelper does.
func (l *loader) enforce(on func(string) bool) {
	c := l.c
	const name = "enforce.auth.schemes"
	// Many guides recommend requireClientAuthScheme, so cairn enforces it, although ZooKeeper 3.9
	// ignores the setting and serves unauthenticated clients.
	scheme := c.Properties.String(propertyPrefix+"requireClientAuthScheme", "")
	if scheme != "" && scheme != "sasl" {
		l.fatal("requireClientAuthScheme", "%q is not supported, only sasl; use enforce.auth.schemes for other schemes", scheme)
	}
	if c.Security.Required = on("sessionRequireClientSASLAuth") || scheme == "sasl"; c.Security.Required {
		c.Security.SASL = true
	}
	if on("enforce.auth.enabled") {
		if c.EnforceAuthSchemes = list(c.Properties.String(propertyPrefix+name, "")); c.EnforceAuthSchemes == nil {
			l.fatal("enforce.auth.enabled", "enforce.auth.schemes must also be set, to the schemes that clients must authenticate with")
		}
	}
	there := map[string]bool{
		"ip": true, "digest": !c.DigestDisabled, "sasl": c.Security.SASL, "x509": c.Security.X509, "ensemble": c.EnsembleNames != nil,
	}
	for _, scheme := range c.EnforceAuthSchemes {
		if !there[scheme] {
			l.fatal(name, "Authentication scheme %s is not available.", scheme)
		}
	}
}

// tls reads the ssl.* keys (X509Util, ClientX509Util).
func (l *loader) tls() {
	c, t := l.c, &l.c.Security.TLS
	prop := func(key string) string { return c.Properties.String(propertyPrefix+"ssl."+key, "") }
	store := func(name string) Store {
		return Store{prop(name + ".location"), prop(name + ".type"), prop(name + ".password"), prop(name + ".passwordPath")}
	}
	t.Key, t.Trust = store("keyStore"), store("trustStore")
	switch auth := prop("clientAuth"); strings.ToUpper(auth) {
	case "", "NEED":
		// crypto/tls only requires a certificate here. The chain is verified by authority.Policy.
		t.Clients = tls.RequireAnyClientCert
	case "WANT":
		t.Clients = tls.RequestClientCert
	case "NONE":
		t.Clients = tls.NoClientCert
	default:
		l.fatal("ssl.clientAuth", "invalid value %q: use none, want or need", auth)
	}
	t.FromAddress = c.Properties.Bool(propertyPrefix+"ssl.hostnameVerification", true) &&
		c.Properties.Bool(propertyPrefix+"ssl.clientHostnameVerification", false)
	key, protocols := "ssl.enabledProtocols", prop("enabledProtocols")
	if protocols == "" {
		key, protocols = "ssl.protocol", prop("protocol")
	}
	l.versions(key, list(protocols))
	l.suites(list(prop("ciphersuites")))
}

// versions sets the TLS version range from the oldest and newest protocol listed. Versions before
// TLS 1.2 are not supported.
func (l *loader) versions(key string, names []string) {
	t := &l.c.Security.TLS
	for _, name := range names {
		switch name {
		case "TLS", "Default":
			t.VersionMin, t.VersionMax = tls.VersionTLS12, tls.VersionTLS13
		case "TLSv1.2", "TLSv1.3":
			v := uint16(tls.VersionTLS12)
			if name == "TLSv1.3" {
				v = tls.VersionTLS13
			}
			if t.VersionMin == 0 {
				t.VersionMin = v
			}
			t.VersionMin, t.VersionMax = min(t.VersionMin, v), max(t.VersionMax, v)
		default:
			l.warn("%s: %s is not supported: clients must use TLSv1.2 or TLSv1.3", key, name)
		}
	}
	if len(names) > 0 && t.VersionMax == 0 {
		l.fatal(key, "it must include TLSv1.2 or TLSv1.3, the only supported versions")
	}
}

// suites selects those of the listed cipher suites that Go considers secure. Go does not allow
// choosing among the TLS 1.3 suites, so listing any one of them enables TLS 1.3 with all of them.
func (l *loader) suites(names []string) {
	if len(names) == 0 {
		return
	}
	t := &l.c.Security.TLS
	modern := false
	for _, name := range names {
		i := slices.IndexFunc(tls.CipherSuites(), func(s *tls.CipherSuite) bool { return s.Name == name })
		switch {
		case i < 0:
			l.warn("ssl.ciphersuites: ignoring %s, which is unknown or insecure", name)
		case slices.Contains(tls.CipherSuites()[i].SupportedVersions, tls.VersionTLS12):
			t.Suites = append(t.Suites, tls.CipherSuites()[i].ID)
		default:
			modern = true
		}
	}
	switch {
	case !modern && t.Suites == nil, !modern && t.VersionMin == tls.VersionTLS13, t.Suites == nil && t.VersionMax == tls.VersionTLS12:
		l.fatal("ssl.ciphersuites", "none of the listed cipher suites can be used: include one of %s", strings.Join(suiteNames(), ", "))
	case !modern:
		t.VersionMax = tls.VersionTLS12
	case t.Suites == nil:
		t.VersionMin = tls.VersionTLS13
	}
}

func suiteNames() []string {
	names := map[string]bool{}
	for _, s := range tls.CipherSuites() {
		names[s.Name] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// passwordLine matches a property whose key ends in "password", including continuation lines.
var passwordLine = regexp.MustCompile(`(?im)^([ \t\f#!]*[^\s=:]*password[ \t\f]*[=: \t\f][ \t\f]*)((?:\\(?s:.)|[^\\\n])*)`)

// withoutPasswords returns the file's text with the passwords masked.
func withoutPasswords(text string) string { return passwordLine.ReplaceAllString(text, "$1***") }
