package reporter

import (
	"context"
	"errors"
	"io"
	"time"

	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/fleet/centreclient"
	"cairn/engine/services/fleet/link"
)

// The methods in this file each use a connection of their own, so that no report waits for them. They
// work on any node, also without a quorum.

// ProbeTimeout limits Probe and Test.
const ProbeTimeout = time.Minute

// ErrNoLink means that the cluster is not a site of a fleet.
var ErrNoLink = errors.New("this cluster reports to no centre")

// Probe implements service.Centre.
func (r *Reporter) Probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	err := r.connect(func(c *centreclient.Client) error { return c.Probe(ctx) })
	if err == nil {
		r.reachedUntil.Store(int64(r.env.Clock.Now().Mono + ProbeTimeout))
	}
	return err
}

// ProbeUnlessRecent accepts a Probe of the last minute. A node probes before it installs an ordered
// update, and its machine must get the same result for the baseline of the trial.
func (r *Reporter) ProbeUnlessRecent(ctx context.Context) error {
	if r.session.Load() != nil && r.env.Clock.Now().Mono < time.Duration(r.reachedUntil.Load()) {
		return nil
	}
	return r.Probe(ctx)
}

// Download implements service.Centre.
func (r *Reporter) Download(ctx context.Context, b order.Blob, position int64, w io.Writer) error {
	return r.connect(func(c *centreclient.Client) error { return c.Download(ctx, b, position, w) })
}

// Reply implements orders.Link.
func (r *Reporter) Reply(ctx context.Context, parts []order.Part) error {
	return r.connect(func(c *centreclient.Client) error { return c.Reply(ctx, parts) })
}

// Test implements orders.Link. Only the ensemble's leader may call it.
func (r *Reporter) Test(ctx context.Context, values map[string]string) error {
	config, err := link.Type().ParseStored(values)
	if err != nil {
		return errors.New(settings.Redact(link.Type().Settings, values, err.Error()))
	}
	s := r.session.Load()
	if s == nil {
		return ErrNoLink
	}
	current, err := s.config()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	client := r.clientOf(config)
	defer client.Close()
	if err := client.Probe(ctx); err != nil {
		return err
	}
	return client.Report(ctx, r.report(ctx, s, current, r.env.Ensemble.Status().Term, true))
}

func (r *Reporter) connect(use func(*centreclient.Client) error) error {
	s := r.session.Load()
	if s == nil {
		return ErrNoLink
	}
	config, err := s.config()
	if err != nil {
		return err
	}
	client := r.clientOf(config)
	defer client.Close()
	return use(client)
}

func (r *Reporter) clientOf(config settings.Config) *centreclient.Client {
	return centreclient.New(r.env.Remote(config), &r.networkBytes)
}
