package client

import (
	"context"
	"net/http"
	"time"

	"cairn/engine/api"
)

// ClusterTime returns the cluster's time and the nodes' clocks. It works without a quorum.
func (c *Client) ClusterTime(ctx context.Context) (api.ClusterTime, error) {
	return get[api.ClusterTime](ctx, c, "/cluster/time")
}

// ConfirmTime states the present time. Data that has expired by then is deleted.
func (c *Client) ConfirmTime(ctx context.Context, now time.Time) (result api.ClusterTime, err error) {
	err = c.Do(ctx, http.MethodPost, "/cluster/time/confirm", api.TimeConfirmation{TimeMs: api.Int64(now.UnixMilli())}, &result)
	return result, err
}

// SetTime is like ConfirmTime, but first sets the node's clock if it runs the cairn image.
func (c *Client) SetTime(ctx context.Context, now time.Time) (result api.ClusterTime, err error) {
	err = c.Do(ctx, http.MethodPut, "/cluster/time", api.TimeConfirmation{TimeMs: api.Int64(now.UnixMilli())}, &result)
	return result, err
}
