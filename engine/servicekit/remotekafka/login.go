// Package remotekafka has the settings with which a service logs in to another Kafka cluster, and
// builds a client from them. It starts no goroutine.
package remotekafka

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/traffic"
)

// Kafka's names of the settings for OAuth (KIP-768, KIP-1139).
const (
	tokenURLSetting     = "sasl.oauthbearer.token.endpoint.url"
	clientIDSetting     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecretSetting = "sasl.oauthbearer.client.credentials.client.secret"
	scopeSetting        = "sasl.oauthbearer.scope"
	extensionsSetting   = "sasl.oauthbearer.extension."
)

// Settings returns the settings for the login, TLS and a proxy.
func Settings() []settings.Setting {
	return slices.Concat(loginSettings(), outbound.ClientTLSSettings(), outbound.ProxySettings())
}

// Validate checks bootstrap.servers and the Settings. It allows the TLS settings with any protocol if
// the caller also uses them for HTTPS.
func Validate(c settings.Config, https bool) error {
	errs := []error{validateLogin(c, https), outbound.ValidateProxy(c)}
	for _, address := range c.List("bootstrap.servers") {
		if host, port, _ := net.SplitHostPort(address); settings.CheckAddress(address) != nil || host == "" || port == "0" {
			errs = append(errs, settings.Invalid("bootstrap.servers", "%q is not an address of the form HOST:PORT, such as kafka.example.com:9092", address))
		}
	}
	return errors.Join(errs...)
}

func loginSettings() []settings.Setting {
	return []settings.Setting{
		{
			Name: "security.protocol", Default: "PLAINTEXT", OneOf: []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, Destination: true,
			Doc: "Whether the connections use TLS, and whether they authenticate with SASL.",
		},
		{
			Name: "sasl.mechanism", OneOf: []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}, Destination: true,
			Doc: "The SASL mechanism.",
		},
		{Name: "sasl.username", Doc: "The user for PLAIN and SCRAM."},
		{Name: "sasl.password", Secret: true, Doc: "That user's password."},
		{Name: tokenURLSetting, Destination: true, Check: checkTokenURL, Doc: "The token endpoint for OAuth's client credentials grant."},
		{Name: clientIDSetting, Doc: "The OAuth client ID."},
		{Name: clientSecretSetting, Secret: true, Doc: "The OAuth client secret."},
		{Name: scopeSetting, Doc: "The scope to request."},
		{Name: extensionsSetting, Doc: "A SASL extension (KIP-342), such as logicalCluster for Confluent Cloud."},
	}
}

func validateLogin(c settings.Config, https bool) error {
	protocol, mechanism := c.String("security.protocol"), c.String("sasl.mechanism")
	errs := []error{outbound.ValidateTLS(c)}
	if name := outbound.UsesTLSSettings(c); name != "" && !https && !usesTLS(c) && !strings.HasPrefix(c.String(tokenURLSetting), "https:") {
		errs = append(errs, settings.Invalid("security.protocol", "it is %s, but %s needs SSL or SASL_SSL", protocol, name))
	}
	switch usesSASL := strings.HasPrefix(protocol, "SASL"); {
	case usesSASL && mechanism == "":
		return settings.Invalid("sasl.mechanism", "this setting is required with security.protocol %s", protocol)
	case !usesSASL && (mechanism != "" || c.Has("sasl.username")):
		return settings.Invalid("security.protocol", "it is %s, but a login needs SASL_SSL or SASL_PLAINTEXT", protocol)
	}
	check := func(used bool, names ...string) {
		for _, name := range names {
			switch {
			case used && !c.Has(name) && name != scopeSetting:
				errs = append(errs, settings.Invalid(name, "this setting is required with sasl.mechanism %s", mechanism))
			case !used && c.Has(name):
				errs = append(errs, settings.Invalid(name, "this setting has no effect with sasl.mechanism %q", mechanism))
			}
		}
	}
	check(mechanism != "" && mechanism != "OAUTHBEARER", "sasl.username", "sasl.password")
	check(mechanism == "OAUTHBEARER", tokenURLSetting, clientIDSetting, clientSecretSetting, scopeSetting)
	for name := range c.Prefixed(extensionsSetting) {
		check(mechanism == "OAUTHBEARER", extensionsSetting+name)
	}
	return errors.Join(errs...)
}

func usesTLS(c settings.Config) bool { return strings.HasSuffix(c.String("security.protocol"), "SSL") }

// Client completes cfg from bootstrap.servers and the Settings, and returns its client.
func Client(remote outbound.Remote, meter *traffic.Meter, cfg kafkaclient.Config) (*kafkaclient.Client, error) {
	if err := Configure(remote, meter, &cfg); err != nil {
		return nil, err
	}
	return kafkaclient.New(cfg), nil
}

// Configure sets the fields of cfg that say how to connect and to log in.
func Configure(remote outbound.Remote, meter *traffic.Meter, cfg *kafkaclient.Config) error {
	c := remote.Config
	if UsesFleet(c) {
		return errNoFleet
	}
	proxied := outbound.ProxyDialer(c, meter.Dialer(remote.Dial))
	dial := func(ctx context.Context, address string) (net.Conn, error) { return proxied(ctx, "tcp", address) }
	cfg.Seeds, cfg.Dial = c.List("bootstrap.servers"), dial
	var base *tls.Config
	if usesTLS(c) || c.Has(tokenURLSetting) {
		var err error
		if base, err = remote.ClientTLS(); err != nil {
			return err
		}
	}
	if usesTLS(c) {
		cfg.Secure = func(ctx context.Context, raw net.Conn, address string) (net.Conn, error) {
			config := base.Clone()
			config.ServerName, _, _ = net.SplitHostPort(address)
			secured := tls.Client(raw, config)
			if err := secured.HandshakeContext(ctx); err != nil {
				return nil, fmt.Errorf("TLS handshake: %w", remote.ExplainTLS(err))
			}
			return secured, nil
		}
	}
	user, password := c.String("sasl.username"), c.String("sasl.password")
	switch c.String("sasl.mechanism") {
	case "PLAIN":
		cfg.SASL = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		cfg.SASL = checked{scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), checkIterations}
	case "SCRAM-SHA-512":
		cfg.SASL = checked{scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), checkIterations}
	case "OAUTHBEARER":
		tokens := newTokenSource(remote, base, proxied)
		cfg.SASL = checked{oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := tokens.get(ctx)
			return oauth.Auth{Token: token, Extensions: c.Prefixed(extensionsSetting)}, err
		}), tokens.checkChallenge}
	}
	return nil
}

// checked is a mechanism that checks each challenge before it responds.
type checked struct {
	sasl.Mechanism
	check func(challenge []byte) error
}

func (m checked) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	session, first, err := m.Mechanism.Authenticate(ctx, host)
	return checkedSession{session, m.check}, first, err
}

type checkedSession struct {
	sasl.Session
	check func(challenge []byte) error
}

func (s checkedSession) Challenge(challenge []byte) (bool, []byte, error) {
	if err := s.check(challenge); err != nil {
		return false, nil, err
	}
	return s.Session.Challenge(challenge)
}

// checkIterations refuses a SCRAM iteration count with which a broker could occupy a CPU for hours.
func checkIterations(challenge []byte) error {
	const iterationsMax = 1 << 20 // Kafka allows 16,384
	for attribute := range bytes.SplitSeq(challenge, []byte(",")) {
		if digits, ok := bytes.CutPrefix(attribute, []byte("i=")); ok {
			if n, err := strconv.Atoi(string(digits)); err != nil || n > iterationsMax {
				return fmt.Errorf("the broker asks for %.20q SCRAM iterations, and the limit is %d", digits, iterationsMax)
			}
		}
	}
	return nil
}
