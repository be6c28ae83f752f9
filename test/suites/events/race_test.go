//go:build events

package events

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var kills = flag.Int("events.kills", 6, "how many leaders to kill under the racing writers")

const (
	accounts = "accounts"
	keys     = 3
	// winsPerRound is how many appends of each client must be accepted between two kills.
	winsPerRound = 15
)

// call is an operation on one key: an append, or a read if id is empty. The output of a read is the ID of
// the key's last record.
type call struct{ key, id, after string }

// model is a register with compare-and-set, for each key. A producer has one record in flight, so a
// refusal must be justified by that record's own key.
var model = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, o := range all {
			byKey[o.Input.(call).key] = append(byKey[o.Input.(call).key], o)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init: func() any { return "" },
	Step: func(last, input, output any) (bool, any) {
		switch in := input.(call); {
		case in.id == "":
			return output == last, last
		case output == refused:
			return in.after != last, last
		default:
			return in.after == last, in.id
		}
	},
}

// race is the history of the writers.
type race struct {
	*cluster
	began time.Time

	mu      sync.Mutex // protects the fields below
	history []porcupine.Operation
	counts  map[string]int // by client and outcome
}

func (r *race) record(client string, in call, do func() (output string, ok bool)) (string, bool) {
	start := time.Since(r.began)
	output, ok := do()
	end := time.Since(r.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	if ok {
		r.history = append(r.history, porcupine.Operation{Input: in, Call: int64(start), Output: output, Return: int64(end)})
		if in.id == "" {
			r.counts["reads"]++
		} else {
			r.counts[client+" "+output]++
		}
	}
	return output, ok
}

// write reads a key from any node and appends after what it has read, until stop is done.
func (r *race) write(stop context.Context, number int, w writer) {
	for n := 0; stop.Err() == nil; n++ {
		key := fmt.Sprint("account", rand.IntN(keys))
		last, ok := r.record(w.client, call{key: key}, func() (string, bool) {
			var found struct {
				Record struct{ Value struct{ Text string } }
			}
			err := r.Nodes[rand.IntN(len(r.Nodes))].API("GET", "/topics/"+accounts+"/key?key="+key, nil, &found)
			status, _ := errors.AsType[*harness.StatusError](err)
			return found.Record.Value.Text, err == nil || status != nil && status.Status == http.StatusNotFound && strings.Contains(status.Body, "key_not_found")
		})
		if !ok {
			continue
		}
		in := call{key, fmt.Sprintf("%s-%d-%d", w.client, number, n), last}
		ctx, cancel := context.WithTimeout(r.t.Context(), harness.Timeout)
		r.record(w.client, in, func() (string, bool) { return w.append(ctx, in.key, in.id, in.after), true })
		if lost := ctx.Err() != nil; lost { // a late response would be taken for that of the next record
			r.t.Errorf("%s has no outcome after %v", in.id, harness.Timeout)
			cancel()
			return
		}
		cancel()
	}
}

// awaitProgress waits until each client has had more appends accepted, and has had one refused.
func (r *race) awaitProgress() {
	r.t.Helper()
	snapshot := func() map[string]int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return maps.Clone(r.counts)
	}
	before := snapshot()
	harness.Eventually(r.t, "each client goes on", func() error {
		now := snapshot()
		for _, client := range []string{"java ", "librdkafka ", "franz-go "} {
			if now[client+accepted] < before[client+accepted]+winsPerRound || now[client+refused] == 0 {
				return fmt.Errorf("%v", now)
			}
		}
		return nil
	})
}

// stored returns the IDs in the topic, and checks that each record names its key's previous one.
func (r *race) stored() map[string]bool {
	client := r.client(kgo.ConsumeTopics(accounts))
	var left int64
	harness.Eventually(r.t, "the end offsets are known", func() error {
		ends, err := kadm.NewClient(client).ListEndOffsets(harness.Context(r.t), accounts)
		left = 0
		ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
		return errors.Join(err, ends.Error())
	})
	ids, last, ctx := map[string]bool{}, map[string]string{}, harness.Context(r.t)
	for left > 0 {
		for record := range client.PollFetches(ctx).RecordsAll() {
			if previous, after := last[string(record.Key)], string(record.Headers[1].Value); after != previous || ids[string(record.Value)] {
				r.t.Errorf("%s at %d-%d follows %q, but names %q", record.Value, record.Partition, record.Offset, previous, after)
			}
			ids[string(record.Value)], last[string(record.Key)] = true, string(record.Value)
			left--
		}
		harness.Must(r.t, ctx.Err())
	}
	return ids
}

func TestRacingWritersAreLinearizableWhileLeadersDie(t *testing.T) {
	r := &race{cluster: startCluster(t, 3), began: time.Now(), counts: map[string]int{}}
	r.run("topic create accounts --partitions 2 --replicas 3 --config cairn.append=conditional --config cairn.audit=true")
	stop, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	for i, w := range r.startWriters(accounts) {
		writing.Go(func() { r.write(stop, i, w) })
	}
	var checkpoints string
	for i := range *kills {
		leader := r.leader(accounts, int32(i%2))
		r.awaitProgress()
		checkpoints += r.run("audit checkpoint accounts")
		r.Kill(leader)
		r.awaitProgress()
		r.Start(leader)
	}
	cancel()
	writing.Wait()

	// The log says what has become of an append with an unknown outcome.
	ids, settled := r.stored(), []porcupine.Operation{}
	for _, o := range r.history {
		switch id := o.Input.(call).id; {
		case id == "":
		case o.Output == accepted && !ids[id], o.Output == refused && ids[id]:
			t.Errorf("the outcome of %s was %q, but its presence in the log is %v", id, o.Output, ids[id])
		case o.Output == accepted, o.Output == refused:
		case ids[id]:
			o.Output, o.Return = accepted, math.MaxInt64
		default:
			continue
		}
		settled = append(settled, o)
	}
	t.Logf("%d kills, %d records: %v", *kills, len(ids), r.counts)
	if verdict := porcupine.CheckOperationsTimeout(model, settled, harness.Timeout); verdict != porcupine.Ok {
		t.Errorf("the history of %d operations is not linearizable: %s", len(settled), verdict)
	}

	// The checker must detect two winners.
	i := slices.IndexFunc(settled, func(o porcupine.Operation) bool { return o.Output == refused })
	if settled[i].Output = accepted; porcupine.CheckOperationsTimeout(model, settled, harness.Timeout) == porcupine.Ok {
		t.Error("a history with two winners counts as linearizable")
	}

	r.File("kept", checkpoints)
	r.File("site.pub", r.run("audit key"))
	r.awaitMatch("audit verify accounts --key site.pub --checkpoints kept --checkpoint-topic cairn-audit", "accounts-1: OK")
}
