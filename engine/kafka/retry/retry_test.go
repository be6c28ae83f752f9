package retry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

var errRefused = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}

func TestDo(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		err                 error
		takes, lasts, waits time.Duration // one failed attempt, the failure, and Do
	}{
		"a controller is elected":  {fmt.Errorf("alter: %w", kerr.NotController), 0, time.Second, time.Second},
		"none is elected":          {kerr.NotController, 0, never, Window},
		"one broker is down":       {errors.Join(kerr.UnknownMemberID, errRefused), 0, time.Second, time.Second},
		"a connection breaks":      {io.EOF, 0, pause, pause},
		"the caller marks it":      {Mark(errors.New("unavailable")), 0, pause, pause},
		"a partition is offline":   {kerr.LeaderNotAvailable, 0, never, leaderlessWindow},
		"a broker loses power":     {&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, 2 * Window, Window, 2*Window + pause},
		"every attempt times out":  {&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, 2 * Window, never, 4*Window + pause},
		"the topic does not exist": {kerr.UnknownTopicOrPartition, 0, never, 0},
		"access is denied":         {kerr.TopicAuthorizationFailed, 0, never, 0},
		"TLS is refused":           {&net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}, 0, never, 0},
		"the caller has given up":  {context.DeadlineExceeded, 0, never, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Do(t.Context(), func() error {
				if time.Since(began) >= c.lasts {
					return nil
				}
				time.Sleep(c.takes)
				return c.err
			})
			if (err != nil) != (c.lasts == never) || time.Since(began) != c.waits {
				t.Errorf("%s: %v after %v, want %v", name, err, time.Since(began), c.waits)
			}
		})
	}
}

func TestFor(t *testing.T) {
	const window, never = 10 * time.Second, time.Hour
	for name, c := range map[string]struct {
		err          error
		lasts, waits time.Duration // the failure, and the retries
	}{
		"a new leader lacks the topic": {kerr.UnknownTopicOrPartition, time.Second, time.Second},
		"a partition is offline":       {kerr.LeaderNotAvailable, never, window},
		"a broker is down":             {errRefused, time.Second, time.Second},
		"a request times out":          {fmt.Errorf("dial: %w", context.DeadlineExceeded), time.Second, time.Second},
		"the caller marks it":          {fmt.Errorf("export: %w", Mark(errors.New("unavailable"))), time.Second, time.Second},
		"access is denied":             {kerr.TopicAuthorizationFailed, never, 0},
		"the log is truncated":         {kerr.OffsetOutOfRange, never, 0},
		"the caller has given up":      {errors.Join(context.Canceled, kerr.BrokerNotAvailable), never, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := For(window)(t.Context(), func() error {
				if time.Since(began) >= c.lasts {
					return nil
				}
				return c.err
			})
			took := time.Since(began)
			if (err != nil) != (c.lasts == never) || took < c.waits || took > c.waits+min(c.waits, backoffMax) {
				t.Errorf("%s: %v after %v, want %v", name, err, took, c.waits)
			}
		})
	}
}

func TestUntilEndsWithItsContextAndKeepsTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := For(time.Hour)(ctx, func() error { return io.EOF })
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, io.EOF) {
			t.Errorf("the error is %v", err)
		}
	})
}

// fakeCluster has at most one topic. Its metadata shows a change only after some more requests.
type fakeCluster struct {
	now, shown topicState
	lag        int
}

func (f *fakeCluster) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	if f.lag--; f.lag < 0 {
		f.shown = f.now
	}
	t := kmsg.MetadataResponseTopic{Topic: new("t"), TopicID: f.shown.id, Partitions: make([]kmsg.MetadataResponseTopicPartition, f.shown.partitions)}
	if f.shown.missing {
		t.ErrorCode = kerr.UnknownTopicOrPartition.Code
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{t}}, nil
}

// Whatever happens to the requests and the responses, a change takes effect once, and its outcome is the
// one that it has without faults.
func TestChangesOfTopicsTakeEffectOnce(t *testing.T) {
	missing := topicState{missing: true}
	with := func(partitions int32) topicState {
		return topicState{exists: true, id: [16]byte{1}, partitions: partitions}
	}
	kinds := []struct {
		change
		from, to topicState
	}{{creation, missing, with(1)}, {deletion, with(1), missing}, {growth(3), with(1), with(3)}}
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			k := kinds[rapid.IntRange(0, len(kinds)-1).Draw(t, "kind")]
			start, want := k.from, error(nil)
			if rapid.Bool().Draw(t, "conflict") {
				start, want = k.to, k.conflict
			}
			faults := rapid.SliceOfN(rapid.SampledFrom([]string{"refused", "dropped", "deposed", "applied, deposed", "applied, dropped"}), 0, 5).Draw(t, "faults")
			f, effects := &fakeCluster{now: start, shown: start}, 0
			k.metadata, k.broker = f, func(int32) kmsg.Requestor { return f }
			k.send = func(kmsg.Requestor, []string) ([]Outcome, error) {
				fault, result := "", k.conflict
				if len(faults) > 0 {
					fault, faults = faults[0], faults[1:]
				}
				if (fault == "" || fault[0] == 'a') && f.now == k.from {
					f.now, f.lag, result = k.to, rapid.IntRange(0, 3).Draw(t, "lag"), nil
					effects++
				}
				switch fault {
				case "refused":
					return nil, errRefused
				case "dropped", "applied, dropped":
					return nil, io.EOF
				case "deposed", "applied, deposed":
					result = kerr.NotController
				}
				return []Outcome{{Topic: "t", Err: result}}, nil
			}
			got, err := k.run(context.Background(), []string{"t", "t"})
			if err != nil || len(got) != 1 || got[0].Err != want || f.now != k.to || effects > 1 {
				t.Fatalf("%+v, %v after %d changes, want %v", got, err, effects, want)
			}
		})
	})
}

func TestDeletionSparesARecreatedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, c, sent := &fakeCluster{now: topicState{id: [16]byte{1}, partitions: 1}}, deletion, 0
		c.metadata, c.broker = f, func(int32) kmsg.Requestor { return f }
		c.send = func(kmsg.Requestor, []string) ([]Outcome, error) {
			f.now.id[0]++
			sent++
			return nil, io.EOF
		}
		if got, err := c.run(t.Context(), []string{"t"}); err != nil || got[0].Err != nil || sent != 1 {
			t.Errorf("%+v, %v after %d requests", got, err, sent)
		}
	})
}
