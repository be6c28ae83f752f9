package backups

import (
	"context"
	"errors"
	"net"
	"net/http"
	"path"
	"time"

	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/bucket"
	"cairn/engine/storage/backup/objects"
	"cairn/platform/vfs"
)

// target is the store that a connector's settings describe.
type target struct {
	objects.Store
	name string
	// disconnect closes idle connections, which would cost traffic between runs.
	disconnect func()
	// progress grows with the bytes that a bucket has received or sent.
	progress func() int64
}

func openTarget(env *task.Env) (target, error) {
	c := env.Config
	if dir := c.String(directorySetting); dir != "" {
		return target{objects.NewDirectory(vfs.OS(), dir, c.Duration(timeoutSetting)), path.Clean(dir), func() {}, func() int64 { return 0 }}, nil
	}
	u, err := bucket.ParseURL(c.String(urlSetting))
	if err != nil {
		return target{}, err
	}
	meter := &traffic.Meter{BytesPerSecond: c.Int(traffic.RateSetting), Bytes: &env.Meters.NetworkBytes, Connections: &env.Meters.Connections}
	client, err := env.Remote().HTTPClient(u, outbound.ProxyDialer(c, meteredDial(env.Remote(), meter)))
	if err != nil {
		return target{}, err
	}
	if transport, ok := client.Transport.(*http.Transport); ok && meter.BytesPerSecond > 0 {
		const handshakeBytes = 16 << 10
		transport.TLSHandshakeTimeout += time.Duration(handshakeBytes/meter.BytesPerSecond) * time.Second
	}
	store, err := bucket.Open(objects.BucketConfig{
		URL: c.String(urlSetting), Region: c.String(regionSetting), AccessKey: c.String(accessKeySetting), SecretKey: c.String(secretKeySetting),
		Transport: client.Transport, Timeout: c.Duration(timeoutSetting), BytesPerSecond: meter.BytesPerSecond, Confirm: true,
	})
	return target{store, u.Scheme + "://" + u.Host + u.Path, client.CloseIdleConnections, meter.Progress}, err
}

// meteredDial keeps TCP's keep-alive probes, unlike Meter.Dialer.
func meteredDial(remote outbound.Remote, meter *traffic.Meter) outbound.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := remote.Connect(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return meter.Wrap(c), nil
	}
}

func test(ctx context.Context, env *task.Env) []task.Check {
	t, err := openTarget(env)
	if err != nil {
		return []task.Check{{Name: "load the settings", Err: err}}
	}
	defer t.disconnect()
	check := task.Check{Name: "reach " + t.name}
	switch err := t.Probe(ctx, objects.Marker); {
	case err == nil || errors.Is(err, objects.ErrMissing):
		check.Note = "only a run shows whether writing is permitted"
	case errors.Is(err, objects.ErrDenied):
		check.Note = "the key may not read, or may not list; only a run shows whether it may write"
	default:
		check.Err = env.Remote().ExplainTLS(err)
		return []task.Check{check}
	}
	listing := task.Check{Name: "list the backups, as a restore does"}
	if _, err := t.List(ctx, ""); errors.Is(err, objects.ErrDenied) {
		listing.Note = "the key may not list, so only `cairn backup verify` shows that a restore finds the backups"
	} else {
		listing.Err = err
	}
	if task.TestMayWrite(ctx) {
		return []task.Check{check, listing, {Name: "store an object", Err: t.Put(ctx, objects.Marker, []byte("cairn writes scheduled backups here.\n"))}}
	}
	return []task.Check{check, listing}
}
