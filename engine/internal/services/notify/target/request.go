package target

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/internal/servicekit/outbound"
	"cairn/engine/internal/servicekit/settings"
	"cairn/platform/clock"
)

// RequestTimeout limits a request, including its connection.
const RequestTimeout = 20 * time.Second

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

// Client sends requests to targets, each on a new connection.
type Client struct {
	Clock clock.Clock
	Log   *slog.Logger
}

// Prepare loads the system's root CAs, so that a request need not read them from a disk that has
// stalled by then.
func (t *Target) Prepare() {
	if usesTLS(t.values[urlSetting]) || usesTLS(t.values[pingSetting]) {
		_, _ = x509.SystemCertPool() // after an error, the embedded CAs apply
	}
}

// Send posts a message. It sets n.Text itself. The error may be a *StatusError.
func (c Client) Send(ctx context.Context, t *Target, n api.Notification) error {
	body, mediaType, err := t.encode(n)
	if err != nil {
		return err
	}
	header := auth.Header(t.config)
	header.Set("Content-Type", mediaType)
	if len(n.Events) > 0 {
		sum := sha256.Sum256(fmt.Append(nil, n.ClusterID, t.Name, n.Events))
		header.Set("Idempotency-Key", fmt.Sprintf(`"%x"`, sum[:16]))
	}
	return c.do(ctx, t, http.MethodPost, t.values[urlSetting], header, body)
}

// Ping requests the ping's URL. It sends no credentials, because they are for another server.
func (c Client) Ping(ctx context.Context, t *Target) error {
	return c.do(ctx, t, http.MethodGet, t.values[pingSetting], http.Header{"Cache-Control": {"no-cache"}}, nil)
}

func (c Client) do(ctx context.Context, t *Target, method, address string, header http.Header, body []byte) error {
	ctx, cancel := context.WithTimeoutCause(ctx, RequestTimeout, fmt.Errorf("no response within %v", RequestTimeout))
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return errors.New("the URL is invalid")
	}
	if request.Header, request.Close = header, true; header.Get("User-Agent") == "" {
		header.Set("User-Agent", "cairn")
	}
	remote := outbound.Remote{Config: t.config, Clock: c.Clock, Log: c.Log}
	client, err := remote.HTTPClient(request.URL, nil)
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err
		}
		return t.redact(remote.ExplainTLS(err), request.URL)
	}
	_ = response.Body.Close() // only the status matters, and the body may quote the URL
	if response.StatusCode/100 != 2 {
		return &StatusError{response.StatusCode, outbound.RetryAfter(response.Header, c.Clock.Now().Wall)}
	}
	return nil
}

// redact also removes the host, because viewers read findings, and some services put the secret
// into the host's name. A malformed response can quote the path.
func (t *Target) redact(err error, u *url.URL) error {
	text := t.config.Redact(err.Error())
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
