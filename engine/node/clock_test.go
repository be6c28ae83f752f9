package node

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/broker/topics"
	"cairn/engine/control/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
)

const month = 30 * 24 * time.Hour

// steppedClock is a machine's clock that a test can step.
type steppedClock struct {
	clock.Clock
	base  time.Duration // moves the clock of a bubble to a plausible date
	ahead atomic.Int64
}

func (c *steppedClock) Now() clock.Now {
	now := c.Clock.Now()
	now.Wall = now.Wall.Add(c.base + time.Duration(c.ahead.Load()))
	return now
}

// openStepped starts a node without NTP that checks for expired data often.
func openStepped(t *testing.T, cfg Config, deps Deps, c *steppedClock) *Node {
	t.Helper()
	deps.Clock, deps.Runtime, deps.Synchronised = c, mailbox.NewThreads(c), func() bool { return false }
	cfg.Kafka = &broker.OperatorSettings{Listen: cfg.Kafka.Listen, Settings: map[string]string{"offsets.topic.num.partitions": "1"}}
	cfg.adjust.Broker.ExpireInterval = 50 * time.Millisecond
	cfg.adjust.Broker.Topics = func(c *topics.Config) { c.RetentionInterval = 50 * time.Millisecond }
	cfg.adjust.Ensemble = func(c *ensemble.Config) {
		c.Flags |= znode.FlagExtendedTypes
		c.ReapInterval = 50 * time.Millisecond
	}
	n, err := Open(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// perishables are a record, a group's offset and a TTL znode, all of which expire after a week.
type perishables struct {
	t     *testing.T
	kafka *kgo.Client
	admin *kadm.Client
	tree  *zk.Conn
}

func (p perishables) create(replicas int16, stamp time.Time) {
	p.t.Helper()
	ctx := inTime(p.t)
	_, err := p.admin.CreateTopic(ctx, 1, replicas, nil, "kept")
	_, canaryErr := p.admin.CreateTopic(ctx, int32(replicas), replicas, map[string]*string{"retention.ms": new("300"), "message.timestamp.type": new("LogAppendTime")}, "brief")
	var offsets kadm.Offsets
	offsets.AddOffset("kept", 0, 1, -1)
	err = errors.Join(err, canaryErr, p.kafka.ProduceSync(ctx, &kgo.Record{Topic: "kept", Timestamp: stamp}).FirstErr())
	eventually(p.t, "the commit", func() bool { return p.admin.CommitAllOffsets(ctx, "g", offsets) == nil })
	_, ttlErr := p.tree.CreateTTL("/ttl", nil, zk.FlagTTL, zk.WorldACL(zk.PermAll), 7*24*time.Hour)
	if err := errors.Join(err, ttlErr); err != nil {
		p.t.Fatal(err)
	}
}

func (p perishables) start(topic string, partition int32) int64 {
	listed, err := p.admin.ListStartOffsets(inTime(p.t), topic)
	if o, ok := listed.Lookup(topic, partition); err == nil && ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

// awaitExpiry waits until each leader has stamped and expired a record, so that expiry has run.
func (p perishables) awaitExpiry(partitions int32) {
	p.t.Helper()
	for partition := range partitions {
		r, err := p.kafka.ProduceSync(inTime(p.t), &kgo.Record{Topic: "brief", Partition: partition}).First()
		if err != nil {
			p.t.Fatal(err)
		}
		eventually(p.t, "retention by running time", func() bool { return p.start("brief", partition) > r.Offset })
	}
}

// left counts the perishables that exist. It returns -1 after an error.
func (p perishables) left() (n int) {
	offsets, err := p.admin.FetchOffsets(inTime(p.t), "g")
	exists, _, zkErr := p.tree.Exists("/ttl")
	start := p.start("kept", 0)
	if err != nil || zkErr != nil || start < 0 {
		return -1
	}
	_, committed := offsets.Lookup("kept", 0)
	for _, present := range []bool{start == 0, committed, exists} {
		if present {
			n++
		}
	}
	return n
}

func (p perishables) want(count int) {
	p.t.Helper()
	eventually(p.t, "a response", func() bool { return p.left() >= 0 })
	if count == 0 {
		eventually(p.t, "expiry", func() bool { return p.left() == 0 })
	} else if left := p.left(); left != count {
		p.t.Fatalf("%d of the record, the offset and the znode are left, want %d", left, count)
	}
}

var byPartition = kgo.RecordPartitioner(kgo.ManualPartitioner())

// Each node is the faulty one in turn, so the fault hits the leader, the coordinator and a follower.
func TestOneWrongClockExpiresNothing(t *testing.T) {
	t.Parallel()
	today := time.Now()
	inBubble(t, func(t *testing.T) {
		base := time.Until(today)
		s, clocks := newServers(t, 3), map[uint64]*steppedClock{}
		for id, cfg := range s.configs {
			deps := testDeps()
			deps.Listen, cfg.Kafka, clocks[id] = s.listen, &broker.OperatorSettings{Listen: s.reserve()}, &steppedClock{Clock: clock.System(), base: base}
			cfg.ClockTrusted = id == 1
			s.nodes[id] = openStepped(t, cfg, deps, clocks[id])
		}
		for id := range s.nodes {
			s.ready(id)
		}
		s.eventually("three brokers", func() bool { return s.each(func(n *Node) bool { return n.broker.Catalog().BrokerCount() == 3 }) })
		step := func(id uint64, by time.Duration) {
			clocks[id].ahead.Store(int64(by))
			s.eventually("the finding on every node", func() bool {
				return s.each(func(n *Node) bool { return diagnosed(n, doctor.Bad, "the clock of node") == (by != 0) })
			})
		}
		client := s.kafka(byPartition)
		p := perishables{t, client, kadm.NewClient(client), s.client()}
		step(2, -month)
		p.create(3, clocks[2].Now().Wall) // by a client on the slow machine
		p.awaitExpiry(3)
		step(2, 0)
		for id := range clocks {
			step(id, month)
			p.awaitExpiry(3)
			p.want(3)
			step(id, 0)
		}
		for _, c := range clocks {
			c.ahead.Store(int64(month))
		}
		s.eventually("the corrected time", func() bool {
			return s.each(func(n *Node) bool { return n.time.Now().Wall.Sub(clocks[1].Now().Wall).Abs() < time.Minute })
		})
		p.awaitExpiry(3)
		p.want(3)
	})
}

func TestDowntimeOfASingleNodeCountsOnceConfirmed(t *testing.T) {
	t.Parallel()
	cfg, c := testConfig(t.TempDir()), &steppedClock{Clock: clock.System()}
	connect := func() (*Node, perishables) {
		n := openStepped(t, cfg, testDeps(), c)
		<-n.Ready()
		client := kafkaClient(t, n, byPartition)
		return n, perishables{t, client, kadm.NewClient(client), zookeeperClient(t, n)}
	}
	n, p := connect()
	p.create(1, time.Now())
	p.tree.Close()
	closeNode(t, n)

	c.ahead.Store(int64(month))
	n, p = connect()
	defer closeNode(t, n)
	defer p.tree.Close()
	p.want(3) // also loads the group
	p.awaitExpiry(1)
	p.want(3)
	if err := n.time.Set(inTime(t), c.Now().Wall); err != nil {
		t.Fatal(err)
	}
	p.want(0)
}

func TestZnodeTimesRecoverFromAWrongDate(t *testing.T) {
	t.Parallel()
	c := &steppedClock{Clock: clock.System()}
	n := openStepped(t, testConfig(t.TempDir()), testDeps(), c)
	defer closeNode(t, n)
	<-n.Ready()
	tree := zookeeperClient(t, n)
	defer tree.Close()
	step := func(ahead time.Duration) {
		c.ahead.Store(int64(ahead))
		eventually(t, "the znode's time", func() bool {
			known := n.time.Now().Known()
			stat, err := tree.Set("/", nil, -1)
			return known && err == nil && c.Now().Wall.Sub(time.UnixMilli(stat.Mtime)).Abs() < time.Minute
		})
	}
	step(100 * month)
	if _, err := tree.CreateTTL("/ttl", nil, zk.FlagTTL, zk.WorldACL(zk.PermAll), 3*time.Second); err != nil {
		t.Fatal(err)
	}
	step(0)
	eventually(t, "the expiry of a znode from the future", func() bool {
		exists, _, err := tree.Exists("/ttl")
		return err == nil && !exists
	})
}
