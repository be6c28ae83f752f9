package topics

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/platform/vfs"
)

// dated is a memory file system whose files were all written to at the same time.
type dated struct {
	*vfs.Mem
	written time.Time
}

func (d *dated) Modified(string) (time.Time, error) { return d.written, nil }

// claiming is a batch of one record whose header names another time, as released builds took them
// and as they are on users' disks.
func claiming(t *testing.T, codec batch.Codec, claimed, at time.Time) []byte {
	o := batch.NewOptions()
	o.Codec = codec
	b := batch.NewBuilder(o)
	b.Append(at.UnixMilli(), nil, []byte("v"))
	raw, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	binary.BigEndian.PutUint64(raw[35:], uint64(claimed.UnixMilli()))
	binary.BigEndian.PutUint32(raw[17:], batch.Checksum(raw))
	return raw
}

// Retention keeps a young record under an old header, and tells who wrote old records that they
// went at once.
func TestRetentionLooksAtRecords(t *testing.T) {
	mem := &dated{Mem: vfs.NewMem()}
	g := openDirs(t, mem.Mem, mem, 1, []string{"/data"})
	now := g.sched.Clock().Now().Wall
	mem.written = now
	tree := &trimRig{rig: g, znodes: map[string]catalog.Change{}}
	g.topics.trimming.owner.deps.Tree = tree
	g.feed(append(append([]catalog.Change{g.registration(incarnation)}, g.topic("lying", id(1), 1)...), append(g.topic("clockless", id(2), 1), g.topic("copied", id(3), 1)...)...)...)
	g.topics.Start()
	long := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	write := func(r *replica.Replica, raw []byte) {
		done := false
		r.Append(context.Background(), &replica.AppendRequest{Batch: raw, Acks: -1, ExpectedEpoch: replica.Any, Done: func(a *replica.AppendRequest) {
			if done = true; a.Err != nil {
				t.Fatal(a.Err)
			}
		}})
		g.until("acknowledged", func() bool { return done })
	}
	lying, clockless := g.leads("lying", id(1)), g.leads("clockless", id(2))
	write(lying, claiming(t, batch.Gzip, long, now))
	write(clockless, claiming(t, batch.None, long, long))
	// A new replica writes today what is six days old.
	write(g.leads("copied", id(3)), claiming(t, batch.None, now.Add(-6*24*time.Hour), now.Add(-6*24*time.Hour)))
	g.sched.RunFor(11 * time.Minute)
	if start := clockless.View().Start; start != 1 {
		t.Errorf("records of 2020 are still there: the log starts at %d", start)
	}
	if text := g.log.String(); !strings.Contains(text, "topic=clockless") || !strings.Contains(text, "2020-01-01") {
		t.Errorf("nobody was told: %s", text)
	}
	g.sched.RunFor(7*24*time.Hour - 12*time.Minute)
	if start := lying.View().Start; start != 0 {
		t.Error("a record went before its time, because of its header")
	}
	g.sched.RunFor(12 * time.Minute)
	if start := lying.View().Start; start != 1 {
		t.Error("a record stays after its time")
	}
	if start := g.leads("copied", id(3)).View().Start; start != 1 {
		t.Error("a record of six days ago is there after two weeks")
	}
	if strings.Contains(g.log.String(), "topic=lying") || strings.Contains(g.log.String(), "topic=copied") {
		t.Errorf("a record that went in time is told of: %s", g.log.String())
	}
	if d := tree.deleted(); d.Backdated != 1 || strings.Join(d.BackdatedTopics, " ") != "clockless" {
		t.Errorf("the cluster has the report %+v, want one record of clockless", d)
	}
	g.close()
}
