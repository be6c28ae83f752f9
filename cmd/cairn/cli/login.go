package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"cairn/platform/terminal"
)

// AddLogin adds the authentication and TLS flags to a command and its subcommands.
func AddLogin(c *cobra.Command) {
	f := c.PersistentFlags()
	if f.Lookup("user") != nil {
		return
	}
	f.String("address", "", addressHelp)
	f.String("context", "", contextHelp)
	f.String("user", os.Getenv("CAIRN_USER"), "name of the user to log in as [env: CAIRN_USER]")
	f.String("password-file", os.Getenv("CAIRN_PASSWORD_FILE"), "file that contains the password for --user; without this file, the command prompts for the password [env: CAIRN_PASSWORD_FILE]")
	f.String("cert", os.Getenv("CAIRN_CERT"), "key store (PEM, PKCS12 or JKS) that contains the private key and client certificate for logging in with mutual TLS; --ca must also be set [env: CAIRN_CERT]")
	f.String("ca", os.Getenv("CAIRN_CA"), "trust store (PEM, PKCS12 or JKS) that contains the cluster's CA certificate; if set, the command connects over TLS and verifies the server against this CA [env: CAIRN_CA]")
	f.String("cert-password-file", os.Getenv("CAIRN_CERT_PASSWORD_FILE"), "file that contains the password of the key store in --cert [env: CAIRN_CERT_PASSWORD_FILE]")
	f.String("ca-password-file", os.Getenv("CAIRN_CA_PASSWORD_FILE"), "file that contains the password of the trust store in --ca [env: CAIRN_CA_PASSWORD_FILE]")
}

// Login is the user name and password with which a command authenticates.
type Login struct{ User, Password string }

// loginOf returns the credentials that the flags specify, or the zero value without --user. It
// prompts for the password at most once per command.
func loginOf(c *cobra.Command) (Login, error) {
	user, _ := c.Flags().GetString("user")
	if user == "" {
		return Login{}, nil
	}
	if l, ok := c.Context().Value(loginKey{}).(Login); ok {
		return l, nil
	}
	l := Login{User: user}
	var err error
	switch file := loginFile(c); {
	case file != "":
		l.Password, err = passwordIn(file)
	case terminal.Is(c.InOrStdin()):
		l.Password, err = ReadPassword(c, "Password for "+user+": ")
	default: // do not read the password from a pipe, which may carry records to produce
		err = Usage("--user %s: cannot prompt for the password because standard input is not a terminal; %s", user, loginFileHint(c))
	}
	if err != nil {
		return Login{}, err
	}
	c.SetContext(context.WithValue(c.Context(), loginKey{}, l))
	return l, nil
}

type loginKey struct{}

// loginFile returns the file with the password of --user.
func loginFile(c *cobra.Command) string {
	if f := ConnectionFlag(c, "password-file"); f != nil {
		return f.Value.String()
	}
	return ""
}

// loginFileHint says how to pass the password of --user without a terminal.
func loginFileHint(c *cobra.Command) string {
	if c.LocalNonPersistentFlags().Lookup("password-file") != nil { // that flag is for the password to set
		return "set CAIRN_PASSWORD_FILE to a file that contains it"
	}
	return "use --password-file"
}

// tryKafkaLogins calls connect with one SASL mechanism at a time, because Kafka closes the connection
// after it has refused a mechanism. Without a user, it calls connect once, with no option.
//
// A user may have a credential only for SCRAM-SHA-512, which the broker reports like a wrong password.
// PLAIN reveals the password to the broker, so it is only for a broker with TLS and without SCRAM.
func tryKafkaLogins(l Login, hasTLS bool, connect func(...kgo.Opt) error) error {
	if l.User == "" {
		return connect()
	}
	auth := scram.Auth{User: l.User, Pass: l.Password}
	err := connect(kgo.SASL(auth.AsSha256Mechanism()))
	unsupported := errors.Is(err, kerr.UnsupportedSaslMechanism)
	if unsupported || errors.Is(err, kerr.SaslAuthenticationFailed) && !isThrottledLogin(err) {
		if second := connect(kgo.SASL(auth.AsSha512Mechanism())); second == nil || unsupported || isThrottledLogin(second) {
			err = second
		}
	}
	if hasTLS && errors.Is(err, kerr.UnsupportedSaslMechanism) {
		return connect(kgo.SASL(plain.Auth{User: l.User, Pass: l.Password}.AsMechanism()))
	}
	return err
}

// isThrottledLogin reports whether a cairn node has rejected a Kafka login because of its limit on
// failed logins. Only the message differs from that for a wrong password.
func isThrottledLogin(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) && strings.Contains(err.Error(), "too many recent failed attempts")
}

// loginRefused explains a failed connection if err shows that the broker is reachable, but rejected
// the client's credentials or closed the connection. For other errors it returns nil.
func loginRefused(c *cobra.Command, addresses string, err error) error {
	user, _ := c.Flags().GetString("user")
	ca, _ := c.Flags().GetString("ca")
	cert, _ := c.Flags().GetString("cert")
	switch {
	case isThrottledLogin(err):
		return fmt.Errorf("Kafka at %s rejected the login of %s after too many failed logins, whether or not the password is right: try again in 30 seconds", addresses, user)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("Kafka at %s rejected the login of %s: wrong user name or password", addresses, user)
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return &ExitError{ExitUnready, fmt.Errorf("Kafka at %s enables no SASL mechanism that --user supports: SCRAM-SHA-256, SCRAM-SHA-512, or PLAIN over TLS", addresses)}
	case errors.Is(err, kerr.IllegalSaslState):
		return Usage("Kafka at %s does not use authentication on this connection: omit --user, or add --ca if the cluster has users", addresses)
	case !errors.Is(err, io.EOF):
		return nil
	case certificateNote(c.Context()).Load(): // certificateAdvice names the cause
		return fmt.Errorf("Kafka at %s closed the connection", addresses)
	case cert != "" && user == "":
		return fmt.Errorf("Kafka at %s closed the connection; a SASL_SSL listener requires a password even from a client with a certificate: "+
			"use --user, or set --bootstrap to an SSL listener that accepts certificates", addresses)
	case ca != "":
		return fmt.Errorf("Kafka at %s closed the connection; use --user if it requires a login, as it does of other machines by default, and omit --ca if it does not use TLS", addresses)
	case user == "":
		return fmt.Errorf("Kafka at %s closed the connection; use --user if it requires authentication, and --ca if it uses TLS; "+
			"by default, a client on another machine needs both", addresses)
	default: // a restarting node also closes connections
		return &ExitError{ExitUnready, fmt.Errorf("Kafka at %s closed the connection; if it uses TLS, as it does with other machines by default, use --ca with the cluster's CA certificate", addresses)}
	}
}

// dialer returns a dial function, which uses TLS if the flags enable it.
func dialer(c *cobra.Command) (func(ctx context.Context, network, address string) (net.Conn, error), error) {
	dial := plainDialer(c.Context())
	secure, err := tlsOf(c)
	if err != nil || secure == nil {
		return dial, err
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, DialTime)
		defer cancel()
		cfg := secure.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(address) // valid, since the dial succeeded
		t := tls.Client(raw, cfg)
		if err := t.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(fmt.Errorf("TLS handshake with %s: %w", address, err), raw.Close())
		}
		return t, nil
	}, nil
}
