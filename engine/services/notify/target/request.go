package target

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"

	"cairn/engine/api"
	"cairn/engine/servicekit/outbound"
	"cairn/platform/clock"
)

// Client sends requests to targets, each on a new connection.
type Client struct {
	Clock clock.Clock
	Log   *slog.Logger
	Dial  outbound.DialFunc
}

// Prepare loads the system's root CAs, so that a request need not read them from a disk that has
// stalled by then.
func (t *Target) Prepare() {
	if usesTLS(t.values[urlSetting]) || usesTLS(t.values[pingSetting]) {
		_, _ = x509.SystemCertPool() // after an error, the embedded CAs apply
	}
}

// Send posts a message, whose events must Fit. It sets n.Text itself. The error may be an
// *outbound.StatusError.
func (c Client) Send(ctx context.Context, t *Target, n api.Notification) error {
	body, mediaType := t.encode(n)
	header := auth.Header(t.config)
	header.Set("Content-Type", mediaType)
	if len(n.Events) > 0 {
		sum := sha256.Sum256(fmt.Append(nil, n.ClusterID, t.Name, n.Events))
		header.Set("Idempotency-Key", fmt.Sprintf(`"%x"`, sum[:16]))
	}
	response, err := c.remote(t).Exchange(ctx, http.MethodPost, t.messageURL(), header, body)
	if err != nil {
		return err
	}
	return checkBody(response, false)
}

// messageURL adds the parameter without which Discord does not report a message that it fails to
// save.
func (t *Target) messageURL() string {
	u, _ := url.Parse(t.values[urlSetting]) // Parse has accepted it
	if t.config.String(formatSetting) != formatDiscord || u.Query().Has("wait") {
		return t.values[urlSetting]
	}
	u.RawQuery = strings.TrimPrefix(u.RawQuery+"&wait=true", "&")
	return u.String()
}

// Ping requests the ping's URL. It sends no credentials, because they are for another server.
func (c Client) Ping(ctx context.Context, t *Target) error {
	response, err := c.remote(t).Exchange(ctx, http.MethodGet, t.values[pingSetting], http.Header{"Cache-Control": {"no-cache"}}, nil)
	if err != nil {
		return err
	}
	return checkBody(response, true)
}

func (c Client) remote(t *Target) outbound.Remote {
	return outbound.Remote{Config: t.config, Clock: c.Clock, Log: c.Log, Dial: c.Dial}
}
