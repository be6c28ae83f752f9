package oauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"cairn/engine/auth/bearer"
	"cairn/platform/keystore"
	"cairn/platform/plaintext"
)

const (
	downloadTimeout = 10 * time.Second
	redirectsMax    = 5
)

// source is the location of an issuer's JWKS: a local file, or an HTTP or HTTPS server.
type source struct {
	url   *url.URL
	trust *keystore.Keys // the operator's CAs for the HTTPS server; may be empty
	dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

func newSource(cfg bearer.Config, deps Deps) (*source, error) {
	u, err := url.Parse(cfg.Keys)
	if err != nil {
		return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
	}
	trust, err := keystore.Open(keystore.Source{}, keystore.Source{Path: cfg.TrustPath, PEM: cfg.TrustPEM, Password: cfg.TrustPassword})
	if err != nil {
		return nil, fmt.Errorf("cairn.oauthbearer.truststore: %w", err)
	}
	return &source{u, trust, deps.Dial}, nil
}

// String returns the URL without its password.
func (s *source) String() string { return s.url.Redacted() }

func (s *source) isFile() bool { return s.url.Scheme == "file" }

// read returns the JWKS in UTF-8. A JWKS that is too large is cut off just above the limit.
func (s *source) read(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	open := s.download
	if s.isFile() {
		open = s.openFile
	}
	r, err := open(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(r, bearer.KeysBytesMax+1))
	if len(text) <= bearer.KeysBytesMax {
		text = plaintext.Decode(text)
	}
	return text, err
}

func (s *source) openFile(context.Context) (io.ReadCloser, error) {
	path := cmp.Or(s.url.Path, s.url.Opaque) // file:keys.json has an opaque, relative path
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path) // opening a pipe could block forever
	}
	return os.Open(path)
}

func (s *source) download(ctx context.Context) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url.String(), nil)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: s.dial, DisableKeepAlives: true}
	if s.url.Scheme == "https" {
		_, _ = s.trust.Refresh() // a trust store that has become unreadable keeps its previous content
		transport.TLSClientConfig = &tls.Config{RootCAs: s.trust.Pool()}
		if s.trust.Pool() == nil {
			system, _ := x509.SystemCertPool() // nil on an error
			transport.TLSClientConfig.RootCAs = publicRoots(system)
		}
	}
	response, err := (&http.Client{Transport: transport, CheckRedirect: checkRedirect}).Do(request)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return nil, wrapped.Err // the caller names the URL
	}
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("the server responded with HTTP status %d", response.StatusCode), response.Body.Close())
	}
	return response.Body, nil
}

// checkRedirect stops a redirect that would download keys without TLS although the operator has
// configured an HTTPS URL.
func checkRedirect(next *http.Request, previous []*http.Request) error {
	if previous[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return fmt.Errorf("the server redirects to %s, which does not use HTTPS", next.URL.Redacted())
	}
	if len(previous) > redirectsMax {
		return fmt.Errorf("the server redirects more than %d times", redirectsMax)
	}
	return nil
}

// PublicRoots returns the root CAs for a connection to a server on the internet.
func PublicRoots() *x509.CertPool {
	system, _ := x509.SystemCertPool() // after an error, the embedded CAs apply
	return publicRoots(system)
}

// publicRoots returns the operating system's root CAs. If the system has none, as in cairn's disk
// and container images, it returns Mozilla's root CAs, which are embedded in the binary.
//
// Importing x509roots/fallback would have the same effect, but would parse all of these CAs in every
// process and keep them in memory.
func publicRoots(system *x509.CertPool) *x509.CertPool {
	pool := x509.NewCertPool()
	if system != nil && !system.Equal(pool) {
		return system
	}
	for root := range bundle.Roots() {
		if c, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(c, root.Constraint)
		}
	}
	return pool
}

// remedy says what to do about an error from loading the JWKS.
func remedy(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "if the issuer uses a private CA, set cairn.oauthbearer.truststore.location to a file with that CA's certificate"
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return "check this node's clock and the issuer's certificate"
	}
	return "check the issuer and the setting sasl.oauthbearer.jwks.endpoint.url"
}
