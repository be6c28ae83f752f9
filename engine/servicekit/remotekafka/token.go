package remotekafka

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/auth/oauth"
	"cairn/engine/servicekit/outbound"
)

const (
	tokenTimeout          = time.Minute
	tokenResponseBytesMax = 64 << 10
)

// ErrTokenRefused means that the token endpoint has responded, but without a token.
var ErrTokenRefused = errors.New("the token endpoint refuses the request")

func checkTokenURL(value string) error {
	u, err := url.Parse(value)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return errors.New("the value is not an https:// or http:// URL")
	case u.User != nil:
		return fmt.Errorf("the URL must not contain a login: use %s and %s", clientIDSetting, clientSecretSetting)
	}
	return nil
}

// tokenSource gets access tokens with the client credentials grant (RFC 6749, section 4.4).
type tokenSource struct {
	remote outbound.Remote
	client *http.Client

	mu     sync.Mutex // protects the fields below; it is held during a request
	token  string
	expiry time.Time // on the monotonic clock, so the wall clock may be wrong
}

// newTokenSource trusts the brokers' CAs and the public ones, since the issuer is often a public service.
func newTokenSource(remote outbound.Remote, brokers *tls.Config, dial outbound.DialFunc) *tokenSource {
	dialTLS := func(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
		raw, err := dial(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		config.ServerName, _, _ = net.SplitHostPort(address)
		config.InsecureSkipVerify, config.VerifyConnection = false, nil // the issuer's name is always checked
		secured := tls.Client(raw, config)
		if err := secured.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		return secured, nil
	}
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, MaxResponseHeaderBytes: tokenResponseBytesMax}
	transport.DialTLSContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
		c, err := dialTLS(ctx, address, brokers.Clone())
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			public := brokers.Clone()
			public.RootCAs = oauth.PublicRoots()
			if c, publicErr := dialTLS(ctx, address, public); publicErr == nil {
				return c, nil
			}
		}
		return c, remote.ExplainTLS(err)
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &tokenSource{remote: remote, client: &http.Client{Transport: transport, Timeout: tokenTimeout, CheckRedirect: noRedirect}}
}

func (s *tokenSource) get(ctx context.Context) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); now.After(s.expiry) {
		token, lifetime, err := s.request(ctx)
		if err != nil {
			return "", fmt.Errorf("get an OAuth token: %w", err)
		}
		s.token, s.expiry = token, now.Add(lifetime/2)
	}
	return s.token, nil
}

// checkChallenge reports a token that the broker has refused (RFC 7628, section 3.2.2), and discards it.
func (s *tokenSource) checkChallenge(challenge []byte) error {
	if len(challenge) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expiry = time.Time{}
	return fmt.Errorf("the broker refuses the token with %#.80q; check the issuer, audience and scope that it expects (%w)", challenge, kerr.SaslAuthenticationFailed)
}

func (s *tokenSource) request(ctx context.Context) (token string, lifetime time.Duration, err error) {
	c := s.remote.Config
	form := url.Values{"grant_type": {"client_credentials"}}
	if c.Has(scopeSetting) {
		form.Set("scope", c.String(scopeSetting))
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.String(tokenURLSetting), strings.NewReader(form.Encode()))
	if err != nil {
		return "", 0, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Accept", "application/json")
	request.SetBasicAuth(url.QueryEscape(c.String(clientIDSetting)), url.QueryEscape(c.String(clientSecretSetting)))
	response, err := s.client.Do(request)
	if err != nil {
		return "", 0, err
	}
	defer func() { _ = response.Body.Close() }()
	var body struct {
		AccessToken string      `json:"access_token"`
		ExpiresIn   json.Number `json:"expires_in"` // some issuers send a string
		Error       string      `json:"error"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, tokenResponseBytesMax)).Decode(&body)
	switch {
	case response.StatusCode != http.StatusOK:
		return "", 0, fmt.Errorf("%w with HTTP status %d and error %.40q", ErrTokenRefused, response.StatusCode, c.Redact(body.Error))
	case err != nil || body.AccessToken == "":
		return "", 0, fmt.Errorf("%w: its response is not JSON with an access_token", ErrTokenRefused)
	}
	seconds, _ := body.ExpiresIn.Int64() // without it, the token is used once
	return body.AccessToken, time.Duration(min(max(seconds, 0), 86400)) * time.Second, nil
}
