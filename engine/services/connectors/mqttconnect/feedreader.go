package mqttconnect

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/mqtt/server"
)

const (
	// The backlog of a source or a bridge at the built-in MQTT server was full, so it has missed
	// messages with QoS 0. The connector was paused or blocked, or could not keep up. Grade: bad.
	codeBacklogDropped task.Code = "mqtt-backlog-dropped"
	// The built-in MQTT server's log was damaged where a source or a bridge had not read it yet.
	// Grade: bad.
	codeBacklogDamaged task.Code = "mqtt-backlog-damaged"
	// The built-in MQTT server has lost a connector's subscription, for example after damage to its
	// log. The connector has subscribed again. Grade: bad.
	codeSubscriptionReset task.Code = "mqtt-subscription-reset"
)

const (
	// idleTime is how long after a write its acknowledgement is saved, unless another write saves
	// it.
	idleTime = 30 * time.Second
	// readsPerMemory relates a read to the task's memory. A small message takes several times its
	// size as a record.
	readsPerMemory = 16
)

// feedPosition is a place in a subscription at the built-in server.
type feedPosition struct {
	Feed   int64 `json:"feed"`
	Offset int64 `json:"offset"`
	// Lost is the part of server.Feed.Lost that has been reported.
	Lost int64 `json:"lost,omitempty"`
	// Taken is the number of unwritten messages at the end of takenKey. They precede Offset.
	Taken int `json:"taken,omitempty"`
}

func decodePosition(data []byte) (p feedPosition) {
	_ = json.Unmarshal(data, &p) // a new task has none
	return p
}

func (p feedPosition) encode() []byte {
	data, _ := json.Marshal(p) // it has only numbers
	return data
}

// feedReader reads a connector's subscription at the built-in server, and reports what that loses.
type feedReader struct {
	obstacle
	server *server.Server
	name   string
	// recorder is server.FeedRead.Recorder.
	recorder bool
	// target names where the messages go. tooFast explains a loss while the target works.
	target, tooFast string
	// save stores the position, together with any incident.
	save func(context.Context) error

	at feedPosition
	// delay explains a loss that the next read reveals. It is empty before the first delivery.
	delay string
}

// subscribe sets the filters, and continues at the position if the subscription still exists.
func (r *feedReader) subscribe(ctx context.Context, filters []string) (feed server.Feed, _ error) {
	if reported, err := r.reportAbandoned(ctx, filters); err != nil {
		return feed, err
	} else if reported {
		if err := r.save(ctx); err != nil { // before the messages are gone
			return feed, err
		}
	}
	if err := r.retry(ctx, func() (err error) {
		feed, err = r.server.OpenFeed(ctx, r.name, filters)
		return err
	}); err != nil {
		return feed, fmt.Errorf("subscribe at %s: %w", builtinName, err)
	}
	if r.at != (feedPosition{}) {
		if r.at.Feed == feed.ID {
			return feed, nil
		}
		r.reportReset(0)
	}
	r.at = feedPosition{Feed: feed.ID, Offset: feed.Offset}
	return feed, r.save(ctx)
}

// reportReset reports the loss of the subscription, with its backlog if that is known.
func (r *feedReader) reportReset(backlog int64) {
	r.env.Incident(task.Incident{Code: codeSubscriptionReset, Effect: task.Gap, Records: backlog,
		Text: builtinName + " no longer had the connector's subscription, so " + r.target + " lacks its backlog (of which a count is an upper bound) and any messages of that time; " +
			"the cause is a damaged log, or a node of a release that lacks this type of connector"})
}

func (r *feedReader) readBytes() int { return r.env.MemoryBytes / readsPerMemory }

// read returns the messages from a position on. The error wraps server.ErrNotFound if the
// position's subscription is gone.
func (r *feedReader) read(ctx context.Context, from feedPosition, bytesMax int, wait time.Duration) (b server.Batch, _ error) {
	err := r.retry(ctx, func() (err error) {
		b, err = r.server.ReadFeed(ctx, server.FeedRead{Name: r.name, From: from.Offset, Wait: wait, Recorder: r.recorder}, bytesMax)
		wait = 0 // the end of an outage must show at once
		return cmp.Or(context.Cause(ctx), err)
	})
	if err == nil && b.Feed.ID != from.Feed {
		err = server.ErrNotFound
	}
	if err != nil {
		return b, fmt.Errorf("read the subscription at %s: %w", builtinName, err)
	}
	return b, nil
}

// reportLosses reports the messages that are missing before and within a batch.
func (r *feedReader) reportLosses(ctx context.Context, b *server.Batch) error {
	if b.Damaged && b.Next > r.at.Offset {
		r.env.Incident(task.Incident{Code: codeBacklogDamaged, Effect: task.Gap,
			Text: "the log of " + builtinName + " has lost damaged records, so " + r.target + " lacks any messages among them"})
	}
	lost := b.Feed.Lost - r.at.Lost
	if lost <= 0 {
		return nil
	}
	r.env.Incident(task.Incident{Code: codeBacklogDropped, Effect: task.Dropped, Records: lost,
		Text: "the backlog for " + r.target + " at " + builtinName + " had no room for them, because " +
			cmp.Or(r.delay, "the connector was paused or not running; keep it running, or delete it")})
	r.at.Lost = b.Feed.Lost
	return r.save(ctx)
}

// waited records how long the target has kept the reader from its next read.
func (r *feedReader) waited(d time.Duration) {
	if r.delay = r.tooFast; d >= task.Grace {
		r.delay = fmt.Sprintf("it accepted nothing for %v; a larger disk gives the backlog more space", d.Round(time.Second))
	}
}

// commit lets the server delete the messages before the position. It may forget that in a failover.
func (r *feedReader) commit(ctx context.Context) error {
	return r.retry(ctx, func() error { return r.server.CommitFeed(ctx, r.name, r.at.Offset) })
}

// outlive returns a context that ends a grace period after another one.
func outlive(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return longer, func() { stop(); cancel() }
}
