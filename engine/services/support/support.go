// Package support is the service behind `cairn support-bundle`: one archive with the diagnostics of
// all nodes. A bundle is most needed when something is broken, so each file is collected by itself,
// in memory, and one that fails or hangs is only named in README.txt.
//
// It has no state, and starts goroutines only during a request.
package support

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
)

const (
	// fileQuery, followed by a name, asks a node for one of its files.
	fileQuery = "support-file/"
	// fileTimeout exceeds the time for which a diagnosis waits for unreachable nodes.
	fileTimeout    = 20 * time.Second
	bundleBytesMax = 8 << 20
)

type collector struct {
	cfg service.Config
	env *service.Env
	// serving has a value while a bundle is collected, which bounds the memory.
	serving chan struct{}
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	c := &collector{cfg, env, make(chan struct{}, 1)}
	for _, f := range c.nodeFiles() {
		env.Host.Handle(fileQuery+f.Name, func(json.RawMessage) (any, error) { return read(env.Host.Context(), f) })
	}
	return service.Service{Routes: c.addRoutes, Offers: offer.Set{service.SupportBundle(c.bundle)}}, nil
}

func (c *collector) addRoutes(t *route.Table) {
	const mediaType = "application/gzip"
	route.HandleDownload(t, route.Route{
		ID: "getSupportBundle", Method: http.MethodGet, Path: "/support-bundle", Tag: "Status", Summary: "Download the diagnostics of all nodes",
		Description: "A .tar.gz with findings, versions, metrics, recent logs and masked settings. It has no records and no secrets.",
	}, []string{mediaType}, func(ctx context.Context, _ *struct{}, out *route.Download) error {
		if err := c.authorize(ctx); err != nil {
			return err
		}
		archive, err := c.bundle(ctx, bundleBytesMax)
		if err == nil {
			out.Start(mediaType, folder+".tar.gz")
			_, err = out.Write(archive)
		}
		return err
	})
}

func (c *collector) authorize(ctx context.Context) error {
	for _, f := range offer.All[service.SupportFile](c.env.Offers) {
		if f.Authorize == nil {
			continue
		}
		// An unavailable broker must not prevent a bundle, and then yields no such file.
		if err := f.Authorize(ctx); err != nil && route.ProblemOf(err).Status != http.StatusServiceUnavailable {
			return err
		}
	}
	return nil
}

func (c *collector) bundle(ctx context.Context, bytesMax int) ([]byte, error) {
	select {
	case c.serving <- struct{}{}:
		defer func() { <-c.serving }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	sources := offer.All[service.SupportFile](c.env.Offers)
	for _, node := range slices.Compact(slices.Sorted(slices.Values(append(c.env.Members(), c.cfg.NodeID)))) {
		for _, f := range c.nodeFiles() {
			if node != c.cfg.NodeID {
				f.Read = querying(c.env.Host, node, f.Name)
			}
			f.Name = fmt.Sprintf("node-%d/%s", node, f.Name)
			sources = append(sources, f)
		}
	}
	files := make([]file, len(sources))
	var pending sync.WaitGroup
	for i, f := range sources {
		pending.Go(func() {
			content, err := read(ctx, f)
			files[i] = file{f.Name, content, err}
		})
	}
	pending.Wait()
	return pack(files, c.cfg.NodeID, c.env.Clock.Now().Wall, bytesMax)
}

func querying(h *host.Host, node int32, name string) func(context.Context) ([]byte, error) {
	return func(ctx context.Context) (content []byte, _ error) {
		err := h.Query(ctx, node, fileQuery+name, nil, &content)
		if errors.Is(err, errors.ErrUnsupported) {
			err = errors.New("the node runs an older release")
		}
		return content, err
	}
}

// read returns a file without secrets. It does not wait for a function that hangs on a disk.
func read(ctx context.Context, f service.SupportFile) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fileTimeout)
	defer cancel()
	done := make(chan file, 1)
	go func() {
		content, err := f.Read(ctx)
		done <- file{content: shorten(mask(content), fileBytesMax), err: err}
	}()
	select {
	case result := <-done:
		return result.content, result.err
	case <-ctx.Done():
		return nil, fmt.Errorf("it was not ready within %v", fileTimeout)
	}
}
