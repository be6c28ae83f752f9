package client

import (
	"context"
	"net/http"

	"cairn/engine/api"
)

// Cluster describes the cluster and its nodes. It works without a quorum.
func (c *Client) Cluster(ctx context.Context) (api.ClusterStatus, error) {
	return get[api.ClusterStatus](ctx, c, "/cluster")
}

// Doctor returns the node's findings. It works without a quorum.
func (c *Client) Doctor(ctx context.Context) (api.DoctorReport, error) {
	return get[api.DoctorReport](ctx, c, "/doctor")
}

// Connectors lists the connectors and their states.
func (c *Client) Connectors(ctx context.Context) ([]api.Connector, error) {
	return all[api.Connector](ctx, c, "/connectors")
}

// Transforms lists the transforms that the user may see.
func (c *Client) Transforms(ctx context.Context) ([]api.Transform, error) {
	return all[api.Transform](ctx, c, "/transforms")
}

// Models lists the models that the user may see.
func (c *Client) Models(ctx context.Context) ([]api.Model, error) {
	return all[api.Model](ctx, c, "/models")
}

func get[T any](ctx context.Context, c *Client, path string) (result T, err error) {
	err = c.Do(ctx, http.MethodGet, path, nil, &result)
	return result, err
}

func all[T any](ctx context.Context, c *Client, route string) (items []T, err error) {
	err = List(ctx, c, route+"?limit=1000", func(item *T) error {
		items = append(items, *item)
		return nil
	})
	return items, err
}
