package outbound

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"cairn/engine/servicekit/settings"
)

const (
	// RequestTimeout limits a request, including its connection.
	RequestTimeout = 20 * time.Second
	// bodyTimeout and bodyBytesMax limit what Exchange reads of a response.
	bodyTimeout  = 2 * time.Second
	bodyBytesMax = 1 << 10
)

// StatusError is a response without a 2xx status.
type StatusError struct {
	Status     int
	RetryAfter time.Duration
}

func (e *StatusError) Error() string {
	advice := ""
	switch {
	case e.Status/100 == 3:
		advice = "; redirects are not followed, so use the final URL"
	case e.Status == http.StatusBadRequest, e.Status == http.StatusUnsupportedMediaType:
		advice = "; check the URL and the format"
	case e.Status/100 == 4 && e.Status != http.StatusTooManyRequests:
		advice = "; check the URL and the credentials"
	}
	return fmt.Sprintf("the server responded with status %d (%s)%s", e.Status, http.StatusText(e.Status), advice)
}

// HTTPSchema returns a schema with the given settings, and those for TLS and a proxy.
func HTTPSchema(name string, own ...settings.Setting) settings.Schema {
	return settings.Schema{
		Name: name, Settings: slices.Concat(own, ClientTLSSettings(), ProxySettings()),
		Validate: func(c settings.Config) error { return errors.Join(ValidateTLS(c), ValidateProxy(c)) },
	}
}

// CheckHTTPURL validates a setting that is the URL of an HTTP or HTTPS server.
func CheckHTTPURL(text string) error {
	if strings.ContainsFunc(text, unicode.IsSpace) {
		return errors.New("the URL contains a space or a line break")
	}
	_, err := ParseURL(text, "http", "https")
	return err
}

// Send makes one HTTP request on a new connection, and ignores the response's body. It reads the
// settings of HTTPSchema. The header may be nil. The error may be a *StatusError, and contains neither
// a secret nor any part of the URL.
func (r Remote) Send(ctx context.Context, method, address string, header http.Header, body []byte) error {
	_, err := r.Exchange(ctx, method, address, header, body)
	return err
}

// Exchange is like Send, but returns the beginning of a successful response's body, which may quote
// the URL. A body that stalls or breaks off is no error.
func (r Remote) Exchange(ctx context.Context, method, address string, header http.Header, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, RequestTimeout, fmt.Errorf("no response within %v", RequestTimeout))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	maps.Copy(request.Header, header)
	request.Header.Set("User-Agent", cmp.Or(header.Get("User-Agent"), "cairn"))
	request.Close = true
	client, err := r.HTTPClient(request.URL, nil)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		return nil, r.redact(r.ExplainTLS(err), request.URL)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode/100 != 2 {
		return nil, &StatusError{response.StatusCode, RetryAfter(response.Header, r.Clock.Now().Wall)}
	}
	timer := time.AfterFunc(bodyTimeout, cancel)
	defer timer.Stop()
	beginning, _ := io.ReadAll(io.LimitReader(response.Body, bodyBytesMax))
	return beginning, nil
}

// redact also removes the host, because viewers read findings, and some services put the secret
// into the host's name. A malformed response can quote the path.
func (r Remote) redact(err error, u *url.URL) error {
	text := r.Config.Redact(err.Error())
	secrets := []string{u.RequestURI(), u.Host, u.Hostname()}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Addr != nil {
		secrets = append(secrets, e.Addr.String())
	}
	for _, secret := range secrets {
		if len(secret) > 1 {
			text = strings.ReplaceAll(text, secret, settings.Mask)
		}
	}
	return fmt.Errorf("%.400s", text)
}
