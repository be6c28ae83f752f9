package mqttconnect

import (
	"context"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/services/mqtt/server"
)

// If both brokers get a retained message for one topic during an outage, forwarding both would swap
// their states. So the remote message wins:
//
//  1. Retained messages on topics that go both ways wait for the backlog of the resumed session.
//  2. One that a remote message has replaced is still forwarded, but without its retain flag.
//
// MQTT does not mark the end of a backlog, so a pause stands for it. Later conflicts are only
// reported (crossings.go).
const (
	// backlogWaitMax is for a broker that never pauses.
	backlogWaitMax = catchUpTime / 2
	backlogPause   = 50 * time.Millisecond
)

// awaitBacklog waits until the built-in server has what the remote broker had queued.
func (e *exporter) awaitBacklog(ctx context.Context) {
	for c, b := e.conn, e.bridge; c.SessionPresent && !c.drained && b.topics.twoWay(); {
		now := e.env.Clock.Now().Mono
		idle := b.link.echoes.silence(now) >= quietTime && b.importer.pending.Load() == 0
		c.drained = idle || now-c.opened >= backlogWaitMax
		if c.drained || c.Err() != nil || !backoff.Sleep(ctx, backlogPause) {
			return
		}
	}
}

// resolveConflicts clears the retain flag of each prepared message that a remote one has replaced.
// A deletion leaves no trace of its origin, but a local one is forwarded later anyway.
func (e *exporter) resolveConflicts(ctx context.Context) error {
	if e.conn.current {
		return nil
	}
	for r, o := range e.sender.messages {
		if !o.Retain || !o.kept || !e.bridge.topics.in.match(o.Topic) {
			continue
		}
		e.awaitBacklog(ctx)
		var stored []server.Message
		err := e.retry(ctx, func() (err error) {
			stored, _, err = e.server.Retained(ctx, server.Identity{Owner: true}, string(r.Key), "", 1)
			return err
		})
		switch {
		case err != nil:
			return err
		case len(stored) > 0:
			o.Retain = stored[0].ClientID != e.bridge.id
		default:
			o.Retain = len(o.Payload) == 0
		}
	}
	return nil
}
