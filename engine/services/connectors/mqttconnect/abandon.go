package mqttconnect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/mqtt/server"
)

// The filters of a subscription at the built-in server also apply to its backlog, so a change of
// settings can drop waiting messages. This file predicts that loss, and counts it when it happens.

// The settings of a source or a bridge were changed so that they do not select messages that were
// already waiting for it at the built-in MQTT server. Grade: bad.
const codeBacklogAbandoned task.Code = "mqtt-backlog-abandoned"

// feedRoutes returns what a connector reads from the built-in server with some settings.
type feedRoutes func(settings.Config) routes

func bridgeFeed(c settings.Config) routes { return topicsOf(c).out }

func sourceFeed(c settings.Config) routes {
	if c.String(urlSetting) != "" {
		return nil
	}
	return routesOf(c.List(filtersSetting))
}

func routesOf(filters []string) (all routes) {
	for _, filter := range filters {
		all = append(all, route{filter: filter})
	}
	return all
}

// covers reports whether each of the other routes is within one route with at least its QoS.
func (all routes) covers(others routes) bool {
	for _, other := range others {
		if !slices.ContainsFunc(all, func(r route) bool {
			both, overlap := union(r.filter, other.filter)
			return overlap && both == r.filter && r.qos >= other.qos
		}) {
			return false
		}
	}
	return true
}

// abandons returns a task.Type.Abandons.
func abandons(feed feedRoutes) func(before, after settings.Config) bool {
	return func(before, after settings.Config) bool { return !feed(after).covers(feed(before)) }
}

// queued returns a task.Type.Queued.
func (b Builtin) queued(feed feedRoutes) func(context.Context, task.Peer) (int64, error) {
	return func(ctx context.Context, c task.Peer) (int64, error) {
		if !b.Server.Enabled() || len(feed(c.Config)) == 0 {
			return 0, nil
		}
		view, err := b.Server.WatchFeed(ctx, feedName(c.Name, c.Instance), false)
		if errors.Is(err, server.ErrNotFound) {
			return 0, nil
		}
		return view.Feed.Behind, err
	}
}

// reportAbandoned reports the waiting messages that new filters do not match, if there are any.
func (r *feedReader) reportAbandoned(ctx context.Context, filters []string) (reported bool, _ error) {
	n, err := r.countAbandoned(ctx, filters)
	if err != nil && !errors.Is(err, server.ErrNotFound) {
		return false, fmt.Errorf("count the backlog at %s: %w", builtinName, err)
	}
	if n > 0 {
		r.env.Incident(task.Incident{Code: codeBacklogAbandoned, Effect: task.Dropped, Records: n,
			Text: "they were waiting at " + builtinName + ", and the connector's new settings no longer select them"})
	}
	return n > 0, nil
}

func (r *feedReader) countAbandoned(ctx context.Context, filters []string) (n int64, _ error) {
	var view server.FeedView
	if err := r.retry(ctx, func() (err error) {
		view, err = r.server.WatchFeed(ctx, r.name, false)
		return err
	}); err != nil || routesOf(filters).covers(routesOf(view.Feed.Filters)) {
		return 0, err
	}
	from := feedPosition{Feed: view.Feed.ID, Offset: view.Feed.Offset}
	if r.at.Feed == from.Feed {
		from.Offset = max(from.Offset, r.at.Offset)
	}
	scanner := feedReader{obstacle: obstacle{env: r.env}, server: r.server, name: r.name} // not a recorder, whose reads are progress
	for more := true; more && from.Offset < view.End; {
		b, err := scanner.read(ctx, from, r.readBytes(), 0)
		if err != nil {
			return n, err
		}
		for i := range b.Messages {
			// A bridge does not return the messages that it has received.
			if m := &b.Messages[i]; matching(filters, m.Topic) == 0 && m.ClientID != sinkID(r.env) {
				n++
			}
		}
		from.Offset, more = b.Next, b.More
	}
	return n, nil
}

// dropFormerFeed reports and deletes the subscription of a connector that no longer reads from the
// built-in server. It works in the background, because the task may not otherwise need that
// server. The task must call stop before it returns.
func (b Builtin) dropFormerFeed(ctx context.Context, env *task.Env, at feedPosition) (stop func()) {
	if b.Server == nil || !b.Server.Enabled() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	env.Go(&group, func() {
		r := &feedReader{obstacle: obstacle{env: env}, server: b.Server, name: feedName(env.Name, env.Instance), at: at}
		_, err := r.reportAbandoned(ctx, nil)
		if err == nil {
			err = r.retry(ctx, func() error { return r.server.DeleteFeed(ctx, r.name) })
		}
		if err != nil && ctx.Err() == nil {
			env.Fail(err)
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// runRemoteSource runs a source with a URL, which may have had none before.
func (b Builtin) runRemoteSource(ctx context.Context, env *task.Env) error {
	stop := b.dropFormerFeed(ctx, env, decodePosition(delivery.PositionOf(env.State.Get(writerKey))))
	defer stop()
	return runSource(ctx, env)
}
