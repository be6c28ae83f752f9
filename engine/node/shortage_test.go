package node

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/platform/vfs"
)

var shortageStride = flag.Int("shortage.stride", 29, "TestAShortageAtTheNthOperation tries every so many operations")

// supervise does what `cairn start` does: it opens a node until use has run without a shortage that
// stops the node. It returns the number of such restarts.
func supervise(t *testing.T, cfg Config, plan *vfs.Plan, use func(context.Context, *Node)) (restarts int) {
	for ; ; restarts++ {
		deps := testDeps()
		deps.FS = vfs.WithRetries(t.Context(), vfs.WithErrors(deps.FS, plan), deps.Observer.Log)
		n, err := Open(cfg, deps)
		if err == nil {
			ctx, cancel := context.WithCancel(inTime(t))
			go func() {
				defer cancel()
				for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil && n.Failed() == nil; <-tick {
				}
			}()
			select {
			case <-n.Ready():
				use(ctx, n)
			case <-ctx.Done():
			}
			if err = n.Failed(); err == nil {
				err = ctx.Err()
			}
			cancel()
			err = errors.Join(err, n.Close())
		}
		if err == nil {
			return restarts
		}
		if !vfs.Recoverable(deps.FS, err) {
			t.Fatal(err)
		}
	}
}

// The node starts twice, creates a topic, rolls segments, and loads its group coordinator.
func TestAShortageAtTheNthOperation(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	run := func(t *testing.T, plan *vfs.Plan) (restarts int) {
		cfg, sent := testConfig(t.TempDir()), 0
		cfg.Kafka.Settings["log.roll.ms"] = "1"
		for round := range 2 {
			read := false
			restarts += supervise(t, cfg, plan, func(ctx context.Context, n *Node) {
				c := kafkaClient(t, n, kgo.MetadataMinAge(50*time.Millisecond))
				defer c.Close()
				for sent < 3*(round+1) && ctx.Err() == nil {
					r := &kgo.Record{Topic: "t", Value: fmt.Append(nil, sent), Timestamp: time.Now().Add(time.Duration(sent) * time.Second)}
					if c.ProduceSync(ctx, r).FirstErr() == nil {
						sent++
					}
				}
				if !read && ctx.Err() == nil {
					// A coordinator that fails to store a new member forgets it, and the client joins again.
					consume(t, n, "g", 3*round, 3, kerr.UnknownMemberID)
					read = true
				}
			})
		}
		return restarts
	}
	count := vfs.NewPlan()
	run(t, count)
	var wg sync.WaitGroup
	slots := make(chan struct{}, 6) // a run mostly waits
	for nth := 1; nth < count.Operations(); nth += *shortageStride {
		for name, fault := range map[string]vfs.Fault{
			"descriptors": {Nth: nth, Ops: vfs.OpAll &^ vfs.OpSync, Err: &fs.PathError{Op: "open", Err: syscall.EMFILE}},
			"space":       {Nth: 1 + nth/4, Ops: vfs.OpWrite | vfs.OpPreallocate | vfs.OpTruncate | vfs.OpRename | vfs.OpMkdir, Err: vfs.ErrNoSpace},
		} {
			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				t.Run(fmt.Sprint(name, fault.Nth), func(t *testing.T) {
					if restarts := run(t, vfs.NewPlan(fault)); restarts > 0 && name == "descriptors" {
						t.Error("the node had to restart")
					}
				})
			})
		}
	}
	wg.Wait()
}

// The rollback of a partial append needs space on a copy-on-write file system, and cannot wait.
func TestOnlyAShortageReopensAFailedLogDirectory(t *testing.T) {
	t.Parallel()
	for op, want := range map[vfs.Op]bool{vfs.OpTruncate: true, vfs.OpSync: false} {
		plan, deps := vfs.NewPlan(), testDeps()
		deps.FS = vfs.WithRetries(t.Context(), vfs.WithErrors(deps.FS, plan), deps.Observer.Log)
		cfg := testConfig(t.TempDir())
		n, err := Open(cfg, deps)
		if err != nil {
			t.Fatal(err)
		}
		<-n.Ready()
		c, ctx := kafkaClient(t, n), inTime(t)
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("0")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for _, op := range []vfs.Op{vfs.OpWrite, op} {
			plan.Arm(vfs.Fault{Ops: op, Name: "t-0/00000000000000000000.log", Err: vfs.ErrNoSpace, WritePrefix: -1})
		}
		c.Produce(ctx, &kgo.Record{Topic: "t"}, nil)
		for tick := time.Tick(time.Millisecond); ctx.Err() == nil && !n.broker.Catalog().Broker(1).LogDirs[0].Failed; <-tick {
		}
		if got := vfs.Recoverable(deps.FS, n.Failed()); got != want || ctx.Err() != nil {
			t.Errorf("after a failed %v, the node's error is %v", op, n.Failed())
		}
		c.Close()
		_ = n.Close() // reports the failed directory
		supervise(t, cfg, plan, func(_ context.Context, n *Node) { consume(t, n, "g", 0, 1) })
	}
}
