package backups

import (
	"context"
	"errors"
	"path"

	"cairn/engine/internal/services/connect/peer"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/storage/bucket"
	"cairn/engine/internal/storage/objects"
	"cairn/platform/vfs"
)

// target is the store that a connector's settings describe.
type target struct {
	objects.Store
	name string
	// disconnect closes idle connections, which would cost traffic between runs.
	disconnect func()
}

func openTarget(env *task.Env) (target, error) {
	c := env.Config
	if dir := c.String(directorySetting); dir != "" {
		return target{objects.NewDirectory(vfs.OS(), dir, c.Duration(timeoutSetting)), path.Clean(dir), func() {}}, nil
	}
	u, name, prefix, err := bucket.ParseURL(c.String(urlSetting))
	if err != nil {
		return target{}, err
	}
	server := peer.New(env, u)
	client, err := env.Remote().HTTPClient(u, server.Dial)
	if err != nil {
		return target{}, err
	}
	store, err := bucket.Open(objects.BucketConfig{
		URL: c.String(urlSetting), Region: c.String(regionSetting), AccessKey: c.String(accessKeySetting), SecretKey: c.String(secretKeySetting),
		Transport: client.Transport, Timeout: c.Duration(timeoutSetting),
	})
	return target{store, server.Name + "/" + path.Join(name, prefix), client.CloseIdleConnections}, err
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
		check.Note = "the key may not read, so only `cairn backup verify` can notice deleted backups; only a run shows whether it may write"
	default:
		check.Err = env.Remote().ExplainTLS(err)
	}
	return []task.Check{check}
}
