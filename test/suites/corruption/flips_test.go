//go:build corruption

package corruption

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"cairn/platform/vfs"
	"cairn/test/harness"
)

var (
	flips = flag.Int("flips", 100, "bits to flip, ten in each round")
	seed  = flag.Uint64("flips.seed", 0, "seed of the flips; 0 takes the time")
)

// written is what the clients were acknowledged.
type written struct {
	events []string          // committed, in order
	state  map[string]string // of the compacted topic
	offset int64             // committed by the group
	znodes int
}

func TestScrubRepairsRandomFlips(t *testing.T) {
	if *seed == 0 {
		*seed = uint64(time.Now().UnixNano())
	}
	t.Logf("-flips.seed %d", *seed)
	r, c := rand.New(rand.NewPCG(*seed, 0)), startCluster(t)
	c.createTopic("events", 1, "segment.bytes", "1048576")
	c.createTopic("state", 1, "segment.bytes", "1048576", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01")
	w := &written{state: map[string]string{}}
	types, repairs := map[string]int{}, 0
	for round := range *flips / 10 {
		c.write(w, r)
		c.check(w)
		// One node is down during the flips in two rounds of three: stopped, or killed.
		down := c.Nodes[r.IntN(3)]
		switch round % 3 {
		case 1:
			c.Stop(down)
		case 2:
			c.Kill(down)
		}
		hit := map[string]bool{}
		for range 10 {
			types[c.flip(c.Nodes[r.IntN(3)], r, types, hit)]++
		}
		if !down.Running() {
			c.Start(down)
		}
		harness.Until(c.t, "all nodes take part in scrubs", func() bool {
			out, _ := c.Any().TryCLI("", "scrub", "--status", "--json")
			return strings.Count(out, `"passes"`) == 3 && !strings.Contains(out, `"error"`)
		})
		out, err := c.Any().TryCLI("", "scrub")
		if err != nil {
			t.Fatalf("round %d: cairn scrub: %v\n%s", round, err, out)
		}
		repairs += strings.Count(out, "repaired corruption")
		if again, err := c.Any().TryCLI("", "scrub"); err != nil || !strings.Contains(again, "no corruption found") {
			t.Fatalf("round %d: the second scrub: %v\n%s\nthe first:\n%s", round, err, again, out)
		}
		c.check(w)
	}
	t.Logf("flips by file type: %v; the scrubs repaired %d files, and starts and reads the others", types, repairs)
	for _, kind := range []string{".log", ".index", ".timeindex", ".txnindex", ".snapshot", "wal", "machine.key", "meta.properties"} {
		if types[kind] == 0 && *flips >= 100 {
			t.Errorf("no %s was hit", kind)
		}
	}
}

var numbered = regexp.MustCompile(`^[0-9a-f-]{16,}`)

// flip inverts a random bit. A third of the flips hit segments, and the others the type of file that
// has had the fewest. It returns the type.
func (c *cluster) flip(n *harness.Node, r *rand.Rand, types map[string]int, hit map[string]bool) string {
	files, err := vfs.Files(vfs.OS(), n.Data())
	harness.Must(c.t, err)
	byType := map[string][]vfs.Info{}
	for _, f := range files {
		kind := numbered.ReplaceAllString(filepath.Base(f.Name), "")
		if kind == "" {
			kind = filepath.Base(filepath.Dir(f.Name))
		}
		if f.Size > 0 && !hit[f.Name] && !strings.HasSuffix(kind, ".tmp") && !strings.Contains(f.Name, "/quarantine/") {
			byType[kind] = append(byType[kind], f)
		}
	}
	kind := ".log"
	if r.IntN(3) > 0 {
		kind = slices.MinFunc(slices.Sorted(maps.Keys(byType)), func(a, b string) int { return types[a] - types[b] })
	}
	f := byType[kind][r.IntN(len(byType[kind]))]
	hit[f.Name] = true
	position, bit := r.Int64N(f.Size), r.UintN(8)
	if err := vfs.FlipBit(vfs.OS(), f.Name, position, bit); err != nil {
		return c.flip(n, r, types, hit) // the node has removed or cut the file meanwhile
	}
	c.t.Logf("bit %d of byte %d of %s on node %d", bit, position, strings.TrimPrefix(f.Name, n.Data()), n.ID)
	return kind
}

// write adds transactions, of which a third are aborted, keyed records, a group's offset and znodes.
func (c *cluster) write(w *written, r *rand.Rand) {
	ctx := harness.Context(c.t)
	transactional, plain := c.client(kgo.TransactionalID("writer"), kgo.ProducerLinger(0)), c.client(kgo.ProducerLinger(0))
	defer transactional.Close()
	defer plain.Close()
	for range 30 {
		harness.Must(c.t, transactional.BeginTransaction())
		var values []string
		var records []*kgo.Record
		for range 1 + r.IntN(10) {
			values = append(values, fmt.Sprint(r.Uint64(), strings.Repeat("e", r.IntN(5000))))
			records = append(records, &kgo.Record{Topic: "events", Value: []byte(values[len(values)-1])})
		}
		harness.Must(c.t, transactional.ProduceSync(ctx, records...).FirstErr())
		commit := r.IntN(3) > 0
		harness.Must(c.t, transactional.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
		if commit {
			w.events = append(w.events, values...)
		}
	}
	for range 100 {
		key, value := fmt.Sprint(r.IntN(150)), fmt.Sprint(r.Uint64(), strings.Repeat("s", 8000))
		record := &kgo.Record{Topic: "state", Key: []byte(key), Value: []byte(value)}
		if w.state[key] = value; r.IntN(5) == 0 {
			record.Value = nil
			delete(w.state, key)
		}
		harness.Must(c.t, plain.ProduceSync(ctx, record).FirstErr())
	}
	w.offset++
	offsets := kadm.Offsets{}
	offsets.AddOffset("events", 0, w.offset, -1)
	harness.Must(c.t, kadm.NewClient(plain).CommitAllOffsets(ctx, "readers", offsets))
	conn := c.zookeeper(c.Nodes[0])
	defer conn.Close()
	for range 20 {
		_, err := conn.Create(fmt.Sprint("/z", w.znodes), fmt.Append(nil, w.znodes), 0, zk.WorldACL(zk.PermAll))
		harness.Must(c.t, err)
		w.znodes++
	}
}

func (c *cluster) zookeeper(n *harness.Node) *zk.Conn {
	conn, _, err := zk.Connect([]string{n.ZooKeeper}, 30*time.Second, zk.WithLogInfo(false))
	harness.Must(c.t, err)
	return conn
}

// check reads every replica by itself, and compares it with what was written.
func (c *cluster) check(w *written) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // by the topic's name
	client := c.client(kgo.MaxVersions(versions))
	defer client.Close()
	for i, n := range c.Nodes {
		harness.Until(c.t, fmt.Sprintf("node %d has the committed events and the state", i+1), func() bool {
			var events []string
			state := map[string]string{}
			return c.read(client, i+1, "events", func(r *kgo.Record) { events = append(events, string(r.Value)) }) &&
				c.read(client, i+1, "state", func(r *kgo.Record) {
					if state[string(r.Key)] = string(r.Value); r.Value == nil {
						delete(state, string(r.Key))
					}
				}) && slices.Equal(events, w.events) && maps.Equal(state, w.state)
		})
		conn := c.zookeeper(n)
		_, err := conn.Sync("/")
		harness.Must(c.t, err)
		for z := range w.znodes {
			if data, _, err := conn.Get(fmt.Sprint("/z", z)); err != nil || string(data) != fmt.Sprint(z) {
				c.t.Fatalf("node %d has %q in /z%d: %v", i+1, data, z, err)
			}
		}
		conn.Close()
	}
	harness.Until(c.t, "the group has its offset", func() bool {
		offsets, err := kadm.NewClient(client).FetchOffsets(harness.Context(c.t), "readers")
		got, _ := offsets.Lookup("events", 0)
		return err == nil && got.At == w.offset
	})
}

// read fetches the committed records of partition 0 from one node, leader or not. It returns false
// if the node cannot serve them yet. A damaged batch fails the test.
func (c *cluster) read(client *kgo.Client, node int, topic string, each func(*kgo.Record)) bool {
	for offset := int64(0); ; {
		part := kmsg.NewFetchRequestTopicPartition()
		part.FetchOffset, part.PartitionMaxBytes = offset, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.IsolationLevel, req.MaxBytes = 1, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
		resp, err := req.RequestWith(harness.Context(c.t), client.Broker(node))
		if err != nil || len(resp.Topics) == 0 || kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode) != nil {
			return false
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: topic}
		got, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		harness.Must(c.t, got.Err)
		got.EachRecord(each)
		if next <= offset {
			return true
		}
		offset = next
	}
}
