package uplink_test

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node"
	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect"
	"cairn/platform/vfs"
)

// The tests of this file run the connectors in the nodes' runtimes, with real retention holds.

func TestThreeSettingsCopyRecordsUnchanged(t *testing.T) {
	edge, center := connecttest.Start(t, connecttest.Options{}), connecttest.Start(t, connecttest.Options{})
	from, to := kafkaOf(t, edge), kafkaOf(t, center)
	from.create("sensors", 2)
	stamp := time.UnixMilli(time.Now().UnixMilli() - 1000)
	records := []*kgo.Record{
		{Value: []byte("null key"), Timestamp: stamp},
		{Key: []byte{}, Value: []byte("\xff\x00"), Timestamp: stamp.Add(-time.Hour), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}, {Key: "h"}}},
		{Key: []byte("tombstone"), Partition: 1, Timestamp: stamp},
	}
	from.write("sensors", records...)
	edge.Create("cloud", "uplink", keyValues{"bootstrap.servers": to.address, "topics": "sensors", "site": "shop7"})
	await(t, statusOf(t, edge, "cloud"), func(s status) bool {
		return s.Sent == 3 && s.BacklogRecords == 0 && s.Connected && s.Guarantee == "exactly-once" && len(s.findings) == 0
	})
	path := kgo.RecordHeader{Key: "cairn.path", Value: []byte("shop7.sensors " + must(from.admin.Metadata(t.Context()))(t).Cluster)}
	for i, got := range to.read("shop7.sensors") {
		want := records[i]
		if !reflect.DeepEqual([]any{got.Key, got.Value, got.Headers, got.Partition, got.Timestamp.UnixMilli()},
			[]any{want.Key, want.Value, append(want.Headers, path), want.Partition, want.Timestamp.UnixMilli()}) {
			t.Errorf("record %d is %+v", i, got)
		}
	}
}

func TestLoops(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	var nodes []*connecttest.Cluster
	var kafkas []*kafka
	for range 3 {
		nodes = append(nodes, connecttest.Start(t, connecttest.Options{}))
		kafkas = append(kafkas, kafkaOf(t, nodes[len(nodes)-1]))
	}
	join := func(name, typ string, at, remote int, extra keyValues) func() status {
		extra["bootstrap.servers"], extra["linger.ms"] = kafkas[remote].address, "10"
		nodes[at].Create(name, typ, extra)
		return statusOf(t, nodes[at], name)
	}
	// Once each link has skipped what has come back, nothing more is on its way.
	settled := func(sent, skipped int64, links ...func() status) {
		t.Helper()
		for _, l := range links {
			await(t, l, func(s status) bool { return s.Sent == sent && s.Skipped == skipped })
		}
	}
	wantAll := func(topic string, at []*kafka, want ...string) {
		t.Helper()
		for i, k := range at {
			if got := slices.Sorted(slices.Values(valuesOf(k.read(topic)))); !slices.Equal(got, want) {
				t.Errorf("topic %s of cluster %d has %q", topic, i, got)
			}
		}
	}
	for i, k := range kafkas {
		for _, topic := range []string{"ring", "both", "named-in"} {
			k.create(topic, 1)
			k.produce(topic, string(rune('a'+i)))
		}
	}

	var ring []func() status
	for i := range nodes {
		ring = append(ring, join("ring", "uplink", i, (i+1)%3, keyValues{"topics": "ring", "topic.template": "{topic}", "relay": "true"}))
	}
	settled(2, 1, ring...)
	wantAll("ring", kafkas, "a", "b", "c")

	up := join("up", "uplink", 0, 1, keyValues{"topics": "both", "topic.template": "{topic}"})
	down := join("down", "downlink", 0, 1, keyValues{"topics": "both"})
	settled(1, 1, up, down)
	wantAll("both", kafkas[:2], "a", "b")

	// An application copies a record with its headers. That is a new record.
	copied := kafkas[0].read("ring")[1]
	kafkas[0].write("both", &kgo.Record{Value: []byte("copy"), Headers: copied.Headers})
	await(t, down, func(s status) bool { return s.Skipped == 2 })
	wantAll("both", kafkas[:2], "a", "b", "copy")

	// Patterns in both directions do not create ever longer names.
	settled(1, 1, join("x", "uplink", 1, 2, keyValues{"topics": "*named-in", "site": "x"}), join("y", "uplink", 2, 1, keyValues{"topics": "*named-in", "site": "y"}))
	names := slices.DeleteFunc(must(kafkas[1].admin.ListTopics(t.Context()))(t).Names(), func(name string) bool { return !strings.Contains(name, "named") })
	if !slices.Equal(names, []string{"named-in", "y.named-in"}) {
		t.Errorf("the topics are %q", names)
	}
}

func TestRecreatedSourceTopic(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	edge, center := connecttest.Start(t, connecttest.Options{}), connecttest.Start(t, connecttest.Options{})
	from, to := kafkaOf(t, edge), kafkaOf(t, center)
	from.create("t", 1)
	from.produce("t", numbered("old", 1000)...)
	edge.Create("cloud", "uplink", keyValues{"bootstrap.servers": to.address, "topics": "t", "site": "s", "linger.ms": "10"})
	get := statusOf(t, edge, "cloud")
	await(t, get, sent(1000))
	must(0, edge.Runtime(1).SetTarget(t.Context(), "cloud", connect.Paused))(t)
	edge.Await(1, "cloud", connecttest.In(connect.Paused))
	from.produce("t", numbered("unsent", 7)...)
	from.delete("t")
	from.create("t", 1)
	from.produce("t", numbered("new", 1500)...)
	must(0, edge.Runtime(1).SetTarget(t.Context(), "cloud", connect.Running))(t)
	await(t, get, func(s status) bool { return s.Sent == 2500 && s.Lost == 7 && s.reports("7 records were dropped") })
	to.want("s.t", slices.Concat(numbered("old", 1000), numbered("new", 1500))...)
}

func TestDeleteRecordsInAnUnreadPartition(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	edge, center := connecttest.Start(t, connecttest.Options{}), connecttest.Start(t, connecttest.Options{})
	from, to := kafkaOf(t, edge), kafkaOf(t, center)
	createAndTrim := func(topic string) {
		from.create(topic, 1)
		from.produce(topic, numbered("r", 10)...)
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, 7, -1)
		must(from.admin.DeleteRecords(t.Context(), offsets))(t)
	}
	createAndTrim("t-old") // this precedes the link, so it is no loss
	edge.Create("cloud", "uplink", keyValues{"bootstrap.servers": to.address, "topics": "t-*", "site": "s", "linger.ms": "10"})
	get := statusOf(t, edge, "cloud")
	await(t, get, sent(3))
	must(0, edge.Runtime(1).SetTarget(t.Context(), "cloud", connect.Paused))(t)
	edge.Await(1, "cloud", connecttest.In(connect.Paused))
	createAndTrim("t-new")
	must(0, edge.Runtime(1).SetTarget(t.Context(), "cloud", connect.Running))(t)
	if s := await(t, get, sent(6)); s.Lost == 0 {
		t.Fatalf("the loss is not counted: %+v", s)
	}
	await(t, get, func(s status) bool { return s.Lost == 7 && s.LostExact && s.reports("7 records were dropped") })
}

// Both sides have three nodes. The task's node stops, and then a node of the center.
func TestFailoverOnBothSides(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const partitions, perStep = 6, 600
	edge, center := connecttest.Start(t, connecttest.Options{Nodes: 3}), connecttest.Start(t, connecttest.Options{Nodes: 3})
	from, to := kafkaOf(t, edge), kafkaOf(t, center)
	must(from.admin.CreateTopic(t.Context(), partitions, 3, nil, "t"))(t)
	must(to.admin.CreateTopic(t.Context(), partitions, 3, nil, "s.t"))(t)
	edge.Create("cloud", "uplink", keyValues{"bootstrap.servers": to.address, "topics": "t", "site": "s", "linger.ms": "10"})
	want := make([][]string, partitions)
	write := func() {
		var records []*kgo.Record
		for i, value := range numbered(fmt.Sprint(len(want[0]), "-"), perStep) {
			records, want[i%partitions] = append(records, &kgo.Record{Partition: int32(i % partitions), Value: []byte(value)}), append(want[i%partitions], value)
		}
		from.write("t", records...)
	}
	write()
	await(t, statusOf(t, edge, "cloud"), sent(perStep))
	write()
	owner := int(edge.Await(1, "cloud", connecttest.In(connect.Running)).Tasks[0].Node)
	edge.Stop(owner)
	write()
	center.Stop(2)
	write()
	edge.Await(owner%3+1, "cloud", func(s connect.Status) bool {
		return len(s.Tasks) > 0 && strings.Contains(string(s.Tasks[0].Details), fmt.Sprintf(`"sent_records":%d,`, 4*perStep))
	})
	got := center.Consume("s.t", 4*perStep)
	slices.SortStableFunc(got, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	if !slices.Equal(valuesOf(got), slices.Concat(want...)) {
		t.Errorf("the center has %d records, which differ from the edge's %d", len(got), 4*perStep)
	}
}

// smallDisk is a file system whose device has the given size, and holds only the given directory.
type smallDisk struct {
	vfs.FS
	dir  string
	size uint64
}

func (d smallDisk) Usage(string) (vfs.Usage, error) {
	var used uint64
	filepath.WalkDir(d.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".log") {
			if info, err := entry.Info(); err == nil {
				used += uint64(info.Size())
			}
		}
		return nil
	})
	return vfs.Usage{Total: d.size, Free: d.size - min(used, d.size)}, nil
}

// The edge's disk fills up during an outage. What is missing in the center is exactly what is reported.
func TestFullDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	edge := connecttest.Start(t, connecttest.Options{Configure: func(_ int, cfg *node.Config, deps *node.Deps) {
		cfg.Kafka.Settings["log.retention.check.interval.ms"] = "200"
		deps.FS = smallDisk{deps.FS, cfg.Data, 128 << 20}
	}})
	from, to := kafkaOf(t, edge), kafkaOf(t, connecttest.Start(t, connecttest.Options{}))
	link := newProxy(t, to.address)
	from.create("t", 1, "segment.bytes", "4194304", "retention.bytes", "1", "cairn.full", "trim")
	edge.Create("cloud", "uplink", keyValues{"bootstrap.servers": link.address(), "topics": "t", "site": "s", "linger.ms": "10"})
	get := statusOf(t, edge, "cloud")
	from.produce("t", "first")
	await(t, get, sent(1))
	link.cut()

	producer, written := from.newClient(kgo.ProducerBatchCompression(kgo.NoCompression())), 1
	write := func() {
		must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 500_000)}).First())(t)
		written++
	}
	for range 40 {
		write()
	}
	// The forecast needs two samples of the backlog with a write between them.
	forecast := func(s status) bool {
		sampled := s.Error != "" && s.BacklogRecords == int64(written-1)
		if sampled && s.DiskSeconds == nil {
			write()
			return false
		}
		return sampled && s.reports("the disk lasts")
	}
	if s := await(t, get, forecast); s.Lost != 0 {
		t.Fatalf("retention has not waited: %+v", s)
	}
	for ; written < 1000 && must(from.admin.ListStartOffsets(t.Context(), "t"))(t)["t"][0].Offset < 50; time.Sleep(10 * time.Millisecond) {
		write()
	}
	await(t, get, reports("had to be deleted"))
	link.down.Store(false)
	s := await(t, get, func(s status) bool { return s.Connected && s.BacklogRecords == 0 && s.Sent+s.Lost >= int64(written) })
	if arrived := must(to.admin.ListEndOffsets(t.Context(), "s.t"))(t)["s.t"][0].Offset; s.Sent != arrived || s.Lost != int64(written)-arrived || !s.LostExact || !s.reports("were dropped") {
		t.Errorf("%d of %d records have arrived, and the status is %+v", arrived, written, s)
	}
}
