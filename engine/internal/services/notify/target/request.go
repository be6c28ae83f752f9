package target

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"

	"cairn/engine/api"
	"cairn/engine/internal/servicekit/outbound"
	"cairn/platform/clock"
)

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

// Send posts a message. It sets n.Text itself. The error may be an *outbound.StatusError.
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
	return c.remote(t).Send(ctx, http.MethodPost, t.values[urlSetting], header, body)
}

// Ping requests the ping's URL. It sends no credentials, because they are for another server.
func (c Client) Ping(ctx context.Context, t *Target) error {
	return c.remote(t).Send(ctx, http.MethodGet, t.values[pingSetting], http.Header{"Cache-Control": {"no-cache"}}, nil)
}

func (c Client) remote(t *Target) outbound.Remote {
	return outbound.Remote{Config: t.config, Clock: c.Clock, Log: c.Log}
}
