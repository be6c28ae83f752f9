package uplink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/backoff"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/servicekit/traffic"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/task"
)

// link is the condition of the connection to the remote cluster.
type link struct {
	// up is false until the remote cluster has responded, and again after a request has failed.
	up       bool
	err      error
	failures int
	since    time.Time // of the failures
	// undiscovered covers the discoveries with an error that a retry may cure.
	undiscovered task.Streak
	counter      traffic.Counter
	saved        int64 // the usage in the stored state
}

// connect checks that the remote cluster responds, and that it is the same one as before.
func (r *runner) connect(ctx context.Context) error {
	_, err := r.remote.Metadata(ctx, []string{})
	if err == nil && r.direction == up && r.builder.codec == batch.Zstd && r.env.Config.String("compression.type") == "auto" {
		var zstd bool
		if zstd, err = r.remote.Supports(ctx, kmsg.Produce, 7); err == nil && !zstd {
			r.builder.codec = batch.Gzip
		}
	}
	switch {
	case ctx.Err() != nil:
		return nil //nolint:nilerr // the task is stopping
	case errors.Is(err, kafkaclient.ErrOtherCluster):
		return err // the next run compares the new cluster with the settings
	case err != nil:
		if r.link.failures == 0 {
			r.link.since = time.Now()
			r.env.Log.Warn("the link is down", "error", err)
		}
		for _, s := range r.streams {
			s.acquit()
		}
		r.link.err, r.link.failures = err, r.link.failures+1
		r.env.Meters.Retries.Add(1)
		return nil
	}
	id := r.remote.Cluster()
	if want := cmp.Or(r.env.Config.String("remote.cluster.id"), r.RemoteCluster, id); id != want {
		return task.Permanent(fmt.Errorf("bootstrap.servers leads to cluster %s instead of %s; correct the address, or set remote.cluster.id=%s to continue with that cluster", id, want, id))
	}
	if id != r.RemoteCluster {
		r.switchCluster(id)
	}
	if r.link.failures > 0 {
		if r.schemas.translator != nil { // the remote cluster may have been restored meanwhile
			r.schemas.translator.Forget()
		}
		r.env.Log.Info("the link is up again", "down", time.Since(r.link.since).Round(time.Second))
		for _, s := range r.streams {
			s.err, s.failures, s.retryAt = nil, 0, time.Time{}
		}
	}
	r.link.up, r.link.err, r.link.failures, r.pollDue = true, nil, 0, true
	return nil
}

func (r *runner) switchCluster(id string) {
	if r.RemoteCluster != "" {
		r.note(codeChanged, fmt.Sprintf("the remote cluster has changed from %s to %s", r.RemoteCluster, id))
		for _, t := range r.topics {
			if r.direction == up {
				r.unalign(t)
			}
		}
	}
	r.RemoteCluster, r.dirty = id, true
}

// sourceFailed and targetFailed make a stream wait before its next attempt.
func (r *runner) sourceFailed(s *stream, err error) {
	if _, waits := errors.AsType[schemaError](err); waits {
		if s.next = nil; !r.source.Metered {
			r.source.forget(s)
		}
		r.failed(s, err, false)
		return
	}
	r.source.forget(s)
	if errors.Is(err, kerr.OffsetOutOfRange) && s.failures < failuresShown { // repair moves the position
		r.failed(s, nil, false)
		return
	}
	if errors.Is(err, kafkaclient.ErrUnreadable) {
		err = fmt.Errorf("%w; if the topic has such large batches, raise max.record.bytes", err)
	}
	if r.direction == down && delivery.NoResponse(err) && s.failures > 0 && s.At.Offset != s.Latest {
		r.ceiling.lower(r.source.fetchBytes) // the link works, but not for such a response
	}
	r.discoverAt = time.Time{}
	r.failed(s, fmt.Errorf("read topic %s: %w", s.topic.name, err), r.direction == down)
}

func (r *runner) targetFailed(s *stream, err error) {
	if !r.source.Metered {
		r.source.forget(s) // a stream that waits must not keep the others from reading ahead
	}
	r.failed(s, fmt.Errorf("write to topic %s: %w", s.topic.target, err), r.direction == up)
}

func (r *runner) failed(s *stream, err error, remote bool) {
	pause := backoff.Delay(s.failures)
	if _, responded := errors.AsType[*kerr.Error](err); remote && !responded {
		r.link.up = false
	} else if remote && s.flight != nil && s.failures > 10 { // a refused batch costs its size each time
		pause *= time.Duration(min(1+len(s.flight.Data)>>16, 10))
	}
	if s.failures == 0 {
		s.failing = task.Streak{}
	}
	s.failing.Observe(true)
	s.err, s.failures, s.retryAt = err, s.failures+1, time.Now().Add(pause)
	if remote {
		r.env.Meters.Retries.Add(1)
	}
}

// account adds the link's bytes to the month's usage.
func (r *runner) account() {
	r.Usage = r.link.counter.Update(r.Usage, r.env.Clock.Now().Wall)
}

// allowance returns how many more bytes the link may carry in this month, up to 1 GiB.
func (r *runner) allowance() int {
	const plenty = 1 << 30
	if limit := r.env.Config.Int(traffic.MonthSetting); limit > 0 {
		return int(min(max(limit-r.Usage.Bytes, 0), plenty))
	}
	return plenty
}
