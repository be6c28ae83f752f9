package orders

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/engine/base/backoff"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
)

const (
	// archiveBytesMax leaves room for the rest of a reply, and for its encryption.
	archiveBytesMax = order.ReplyBytesMax - 4<<10
	// replyAttempts is small, because a reply is large and the owner waits only for minutes.
	replyAttempts = 3
	replyPause    = 10 * time.Second
	replyTimeout  = 30 * time.Minute
)

// reply responds to the newest order of a kind. It then records the serial if it can, so that a restart
// does not repeat the reply.
func (r *Runner) reply(ctx context.Context, kind string) {
	last, a := r.latest(kind)
	if a == nil || a.body == nil {
		return
	}
	done := a.record
	done.end(order.Kept, "")
	if err := r.sendReply(ctx, kind, a); err != nil {
		done.end(order.Refused, fmt.Sprint("cannot send the reply: ", err))
	}
	r.mu.Lock()
	if r.arrived[kind] == a {
		r.arrived[kind] = &arrival{record: done}
	}
	r.mu.Unlock()
	r.env.WhileLeader(ctx, func(ctx context.Context) { _ = r.save(ctx, kind, last, done, nil) }) // the disk may be full
}

func (r *Runner) sendReply(ctx context.Context, kind string, a *arrival) (err error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	reply := order.Reply{Node: r.node, Quorum: r.env.Ensemble.Status().Serving}
	switch kind {
	case order.Acknowledge:
		reply.Findings, err = r.acknowledge(ctx, a.body.Findings)
	case order.Diagnose:
		reply.Archive, err = offer.Find[service.SupportBundle](r.env.Offers)(ctx, archiveBytesMax)
	default:
		plan, _, failure := (&site{Runner: r, body: a.body}).submit(ctx, true, true)
		reply.Plan, err = &plan, failure
	}
	if err != nil {
		reply.Error = err.Error()
	}
	parts, err := reply.Parts(a.Serial, a.body.ReplyTo)
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		err := r.link.Reply(ctx, parts)
		if err == nil || attempt == replyAttempts || !backoff.Sleep(ctx, replyPause) {
			return err
		}
	}
}

// acknowledge does what `cairn acknowledge` does at the site.
func (r *Runner) acknowledge(ctx context.Context, words []string) ([]api.Finding, error) {
	var all []api.Finding
	for _, node := range r.env.Diagnoses.All(ctx, r.env.Diagnoses.Diagnose()) {
		for _, f := range node.Value.Findings {
			if !slices.ContainsFunc(all, func(other api.Finding) bool { return other.Code == string(f.Code) && other.Subject == f.Subject }) {
				all = append(all, api.Finding{Grade: string(f.Grade), Code: string(f.Code), Subject: f.Subject, Text: f.Text, Remedy: f.Remedy})
			}
		}
	}
	defer r.changed.Store(true)
	return doctor.Acknowledge(all, words, func(path string) error { return r.env.API.Post(ctx, path) })
}
