package outbound

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"cairn/engine/auth/oauth"
	"cairn/engine/servicekit/settings"
	"cairn/platform/keystore"
)

// The TLS settings, with Kafka's names.
const (
	trustedSetting       = "ssl.truststore.certificates"
	trustStoreSetting    = "ssl.truststore.location"
	trustPasswordSetting = "ssl.truststore.password"
	chainSetting         = "ssl.keystore.certificate.chain"
	keySetting           = "ssl.keystore.key"
	keyStoreSetting      = "ssl.keystore.location"
	storePasswordSetting = "ssl.keystore.password"
	keyPasswordSetting   = "ssl.key.password"
	identifySetting      = "ssl.endpoint.identification.algorithm"
	clientAuthSetting    = "ssl.client.auth"
)

// ClientTLSSettings returns the settings of Remote.ClientTLS.
func ClientTLSSettings() []settings.Setting {
	return append(storeSettings("The CA certificates that the server must chain to, as PEM text. The default is the public root CAs.",
		"The client's certificate chain for mutual TLS, as PEM text."),
		settings.Setting{
			Name: identifySetting, Default: "https", OneOf: []string{"https", "none"}, Destination: true,
			Doc: "With none, the server's certificate need not contain its host name. Its CA is still verified.",
		})
}

// ServerTLSSettings returns the settings of Remote.ServerTLS.
func ServerTLSSettings() []settings.Setting {
	return append(storeSettings("The CA certificates that clients must chain to, as PEM text.",
		"The listener's certificate chain, as PEM text. The default is the node's certificate from the cluster's CA."),
		settings.Setting{
			Name: clientAuthSetting, Default: "none", OneOf: []string{"none", "requested", "required"},
			Doc: "Whether clients must present a certificate. This needs a trust store.",
		})
}

func storeSettings(trusted, chain string) []settings.Setting {
	return []settings.Setting{
		{Name: trustedSetting, Destination: true, Doc: trusted},
		{Name: trustStoreSetting, FileOnly: true, Doc: "A PEM, PKCS12 or JKS file instead of " + trustedSetting + "."},
		{Name: trustPasswordSetting, Secret: true, Doc: "The password of that trust store."},
		{Name: chainSetting, Doc: chain},
		{Name: keySetting, Secret: true, Doc: "The private key of that certificate, as PEM text."},
		{Name: keyStoreSetting, FileOnly: true, Doc: "A PEM, PKCS12 or JKS file instead of that chain and key."},
		{Name: storePasswordSetting, Secret: true, Doc: "The password of that key store."},
		{Name: keyPasswordSetting, Secret: true, Doc: "The password of an encrypted private key."},
	}
}

func stores(c settings.Config) (key, trust keystore.Source) {
	key = keystore.Source{Path: c.String(keyStoreSetting), KeyPassword: c.String(keyPasswordSetting)}
	key.Password = cmp.Or(c.String(storePasswordSetting), key.KeyPassword)
	if c.Has(keySetting) {
		key.PEM = c.String(keySetting) + "\n" + c.String(chainSetting)
	}
	return key, keystore.Source{Path: c.String(trustStoreSetting), PEM: c.String(trustedSetting), Password: c.String(trustPasswordSetting)}
}

// UsesTLSSettings returns the name of a TLS setting that is set, or "". A type can refuse it if the
// connection does not use TLS.
func UsesTLSSettings(c settings.Config) string {
	for _, s := range c.Settings() {
		if strings.HasPrefix(s.Name, "ssl.") && c.Has(s.Name) {
			return s.Name
		}
	}
	return ""
}

// ValidateTLS checks the settings of ClientTLSSettings or ServerTLSSettings. It reads no file.
func ValidateTLS(c settings.Config) error {
	key, trust := stores(c)
	var errs []error
	switch {
	case c.Has(keySetting) && !c.Has(chainSetting):
		errs = append(errs, settings.Invalid(chainSetting, "this setting is required with %s", keySetting))
	case c.Has(chainSetting) && !c.Has(keySetting):
		errs = append(errs, settings.Invalid(keySetting, "this setting is required with %s", chainSetting))
	case key.PEM != "" && key.Path != "":
		errs = append(errs, settings.Invalid(keyStoreSetting, "set either this or %s", keySetting))
	case key.PEM != "":
		if _, err := key.Certificates(); err != nil {
			errs = append(errs, settings.Invalid(keySetting, "%v", err))
		}
	}
	switch {
	case trust.PEM != "" && trust.Path != "":
		errs = append(errs, settings.Invalid(trustStoreSetting, "set either this or %s", trustedSetting))
	case trust.PEM != "":
		if _, err := trust.Trusted(); err != nil {
			errs = append(errs, settings.Invalid(trustedSetting, "%v; the value is the PEM text itself, not a path", err))
		}
	case trust.Path == "" && settings.Find(c.Settings(), clientAuthSetting) != nil && c.String(clientAuthSetting) != "none":
		errs = append(errs, settings.Invalid(clientAuthSetting, "this needs the clients' CA in %s", trustedSetting))
	}
	return errors.Join(errs...)
}

// ClientTLS returns the configuration of outbound connections, without a ServerName. The files of
// the client's certificate are read again for each connection.
func (r Remote) ClientTLS() (*tls.Config, error) {
	keys, err := keystore.Open(stores(r.Config))
	if err != nil {
		return nil, err
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: keys.Pool(), Time: r.wallTime}
	if c.RootCAs == nil {
		c.RootCAs = oauth.PublicRoots()
	}
	if len(keys.Certificates()) > 0 {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			r.refresh(keys)
			return &keys.Certificates()[0], nil
		}
	}
	if r.Config.String(identifySetting) == "none" {
		c.InsecureSkipVerify = true // VerifyConnection checks everything but the name
		c.VerifyConnection = func(s tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool(), CurrentTime: r.wallTime()}
			for _, intermediate := range s.PeerCertificates[1:] {
				options.Intermediates.AddCert(intermediate)
			}
			_, err := s.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return c, nil
}

// ServerTLS returns the configuration of a listener. It picks up changed files without a restart.
// The function supplies the certificate if the settings have none.
func (r Remote) ServerTLS(certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) (*tls.Config, error) {
	keys, err := keystore.Open(stores(r.Config))
	if err != nil {
		return nil, err
	}
	base := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate, Time: r.wallTime}
	switch r.Config.String(clientAuthSetting) {
	case "requested":
		base.ClientAuth = tls.VerifyClientCertIfGiven
	case "required":
		base.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if err := keys.CheckServer(base); err != nil {
		return nil, err
	}
	c := keys.Server(base)
	current := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		r.refresh(keys)
		return current(hello)
	}
	return c, nil
}

func (r Remote) refresh(keys *keystore.Keys) {
	if _, err := keys.Refresh(); err != nil {
		r.Log.Warn("cannot reload a key store or trust store; its previous content stays in use", "error", err)
	}
}

func (r Remote) wallTime() time.Time { return r.Clock.Now().ForCredentials() }

// ExplainTLS adds the likely cause and its remedy to the error of a TLS handshake. It returns other
// errors unchanged.
func (r Remote) ExplainTLS(err error) error {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return fmt.Errorf("%w; this node's clock shows %s: if that is wrong, set the clock", err, r.wallTime().UTC().Format(time.RFC3339))
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w; put the server's CA certificate into %s", err, trustedSetting)
	}
	if name, ok := errors.AsType[x509.HostnameError](err); ok {
		if c := name.Certificate; c != nil && len(c.DNSNames)+len(c.IPAddresses) == 0 {
			return fmt.Errorf("%w; give the server's certificate a subject alternative name, or set %s=none if its CA signs no other", err, identifySetting)
		}
		return fmt.Errorf("%w; connect with a name that the certificate contains", err)
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return fmt.Errorf("%w; the port probably does not use TLS", err)
	}
	return err
}

// TLSLoss says which protection of its connections a change of settings removes, or returns "". The
// values are as users have given them.
func TLSLoss(have, want map[string]string) string {
	switch {
	case Encrypts(have) && !Encrypts(want):
		return "turns off TLS"
	case lower(have, identifySetting) != "none" && lower(want, identifySetting) == "none":
		return "stops checking the server's host name"
	case lower(have, clientAuthSetting) == "required" && lower(want, clientAuthSetting) != "required":
		return "accepts clients without a certificate"
	}
	return ""
}

// Encrypts reports whether outbound connections use TLS. The values are as users have given them.
func Encrypts(values map[string]string) bool {
	address := lower(values, "url")
	return strings.HasSuffix(lower(values, "security.protocol"), "ssl") || strings.HasPrefix(address, "https:") || strings.HasPrefix(address, "mqtts:")
}

func lower(values map[string]string, key string) string {
	return strings.ToLower(strings.TrimSpace(values[key]))
}
