package uplink_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
	"cairn/platform/clock"
)

// lostResponse describes a target that has taken a batch without saying so.
type lostResponse struct {
	writeOnly, forgotten, shared, kill bool
	// twice and counted tell whether the batch arrives again, and whether the status says that it may have.
	twice, counted bool
	settings       keyValues
}

func (c lostResponse) run(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.edge.produce(s.topic, "a")
	s.proxy.writeOnly.Store(c.writeOnly)
	l := s.start(nil, c.settings)
	l.await(sent(1))
	time.Sleep(2 * time.Millisecond) // the next records get a later timestamp
	s.loseResponse(l, "b", "c")
	want := []string{"a", "b", "c"}
	if c.shared {
		s.center.produce(s.target, "other")
		want = append(want, "other")
	}
	if c.forgotten {
		s.proxy.forgotten.Store(1 << 20)
	}
	if c.kill {
		l = s.start(l.kill(), c.settings)
	}
	s.edge.produce(s.topic, "d")
	s.proxy.down.Store(false)
	st := l.await(sent(4))
	if c.twice {
		want = append(want, "b", "c")
	}
	s.center.want(s.target, append(want, "d")...)
	if st.PossiblyTwice != map[bool]int64{true: 2}[c.counted] {
		t.Errorf("%d records are counted as possibly twice", st.PossiblyTwice)
	}
}

func TestLostResponse(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"plain":                       lostResponse{}.run,
		"killed":                      lostResponse{kill: true, shared: true}.run,
		"write-only":                  lostResponse{writeOnly: true, kill: true}.run,
		"write-only-shared":           lostResponse{writeOnly: true, shared: true, kill: true}.run,
		"forgotten":                   lostResponse{forgotten: true, shared: true, kill: true}.run,
		"forgotten-write-only":        lostResponse{forgotten: true, writeOnly: true, kill: true}.run,
		"forgotten-write-only-shared": lostResponse{forgotten: true, writeOnly: true, shared: true, kill: true, twice: true, counted: true}.run,
		"no-idempotence":              lostResponse{shared: true, twice: true, counted: true, settings: keyValues{"enable.idempotence": "false"}}.run,
	})
}

func TestOutcomes(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"cloned-disk": testClonedDisk, "recreated-target": testRecreatedTarget, "other-cluster": testOtherCluster, "cut-back": testCutBack,
		"future-records": testFutureRecords, "clock-ahead": testClockAhead, "clock-1970": testClock1970, "mute-refusal": testMuteRefusal,
		"recreated-remote": testRecreatedRemote, "overtaken": testOvertaken, "own-topic": testOwnTopic,
	})
}

// Both copies of a disk resend the planned batch, and neither's later records are taken for retries.
func testClonedDisk(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	original := s.start(nil, nil)
	s.loseResponse(original, "a", "b")
	state := original.kill()
	copied := state.TakeOver()
	state = state.TakeOver()
	s.proxy.down.Store(false)
	original = s.start(state, nil)
	original.await(sent(2))
	s.edge.produce(s.topic, "c")
	original.await(sent(3))
	original.shutDown()

	s.start(copied, nil).await(sent(3))
	s.center.want(s.target, "a", "b", "c", "c") // the second stands for the copy's own record at that offset
	if records := s.center.read(s.target); records[2].ProducerID == records[3].ProducerID || records[2].ProducerID == records[0].ProducerID {
		t.Error("the copies share a producer ID")
	}
}

// A disk is copied while its link runs. The copy reports that, but not for ever.
func testOvertaken(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	original, copied := s.start(nil, nil), &tasktest.State{}
	s.loseResponse(original, "a")
	for _, key := range original.state.Keys() {
		must(0, copied.Commit(t.Context(), task.Change{Put: map[string][]byte{key: original.state.Get(key)}}))(t)
	}
	s.proxy.down.Store(false)
	s.edge.produce(s.topic, "b")
	original.await(sent(2))
	original.shutDown()

	l := s.start(copied, nil)
	l.await(func(st status) bool { return st.Sent >= 2 && st.reports("copy of this cluster's disk") })
	s.clock = clock.NewVirtual(time.Now().AddDate(0, 0, 8))
	if st := s.start(l.shutDown(), nil).await(func(st status) bool { return st.Connected }); st.reports("copy of this cluster's disk") {
		t.Errorf("after eight days, the findings are %v", st.findings)
	}
}

func testOwnTopic(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.edge.produce(s.topic, "a")
	for _, s.typ = range []*task.Type{uplink.Uplink(), uplink.Downlink()} {
		l := &link{t: t, env: s.env(keyValues{"bootstrap.servers": s.edge.address, "topic.template": "{topic}"})}
		l.env.ClusterID = must(s.edge.admin.Metadata(t.Context()))(t).Cluster
		if checks := s.typ.Test(t.Context(), l.env); !slices.ContainsFunc(checks, func(c task.Check) bool { return c.Err != nil }) {
			t.Errorf("the checks are %v", checks)
		}
		l.stop, _ = tasktest.Start(t, s.typ, l.env)
		l.await(reports("the source topic itself"))
		must(0, l.stop())(t)
	}
	s.edge.want(s.topic, "a")
}

func testRecreatedTarget(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	l := s.start(nil, nil)
	s.edge.produce(s.topic, "a")
	l.await(sent(1))
	s.center.delete(s.target)
	s.edge.produce(s.topic, "b")
	l.await(sent(2))
	s.edge.produce(s.topic, "c")
	l.await(func(st status) bool { return st.Sent == 3 && st.reports("was replaced") })
	s.center.want(s.target, "b", "c")
}

func testOtherCluster(t *testing.T, s *scene) {
	s.edge.create(s.topic, 1)
	s.edge.produce(s.topic, "a")
	l := s.start(nil, nil)
	l.await(sent(1))
	s.proxy.cut()
	s.proxy.set(func() { s.proxy.upstream = s.edge.address })
	s.proxy.down.Store(false)
	s.edge.produce(s.topic, "b")
	<-l.done
	l = s.start(l.kill(), nil)
	<-l.done
	id := must(s.edge.admin.Metadata(t.Context()))(t).Cluster
	if err := l.stop(); !errors.Is(err, task.ErrPermanent) || !strings.Contains(err.Error(), "remote.cluster.id="+id) {
		t.Fatalf("the task ends with %v", err)
	}
	s.edge.want(s.target)
	s.start(l.kill(), keyValues{"remote.cluster.id": id}).await(func(st status) bool { return st.Sent >= 2 && st.BacklogRecords == 0 })
	if got := valuesOf(s.edge.read(s.target)); !slices.Contains(got, "b") {
		t.Errorf("the accepted cluster has %q", got)
	}
}

// After an unclean election, the new leader's log parts from what was copied.
func testCutBack(t *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, "a", "b", "c")
	l := s.start(nil, nil)
	l.await(sent(3))
	state := l.shutDown()
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			switch r := resp.(type) {
			case *kmsg.MetadataResponse:
				for _, topic := range r.Topics {
					topic.Partitions[0].LeaderEpoch++
				}
			case *kmsg.OffsetForLeaderEpochResponse:
				r.Topics[0].Partitions[0] = kmsg.OffsetForLeaderEpochResponseTopicPartition{EndOffset: 1}
				s.proxy.alter = nil
			}
		}
	})
	if st := s.start(state, nil).await(sent(5)); !st.reports("cut back from offset 3 to 1") {
		t.Errorf("the findings are %v", st.findings)
	}
	s.edge.want(s.topic, "a", "b", "c", "b", "c")
}

// MirrorMaker 2 skips as many records of the new topic as it had copied of the old one.
func testRecreatedRemote(t *testing.T, s *scene) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, numbered("old", 1000)...)
	l := s.start(nil, nil)
	l.await(sent(1000))
	state := l.shutDown()
	s.center.delete(s.topic)
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, numbered("new", 1500)...)
	if st := s.start(state, nil).await(sent(2500)); !st.reports("created again") {
		t.Errorf("the findings are %v", st.findings)
	}
	s.edge.want(s.topic, slices.Concat(numbered("old", 1000), numbered("new", 1500))...)
}

// copyStamped copies records with the given timestamps, and returns them as the center has them.
func copyStamped(t *testing.T, s *scene, stamps ...time.Time) []*kgo.Record {
	s.edge.create(s.topic, 1, "message.timestamp.after.max.ms", "9000000000000", "retention.ms", "-1")
	var records []*kgo.Record
	for i, stamp := range stamps {
		records = append(records, &kgo.Record{Value: []byte(strconv.Itoa(i)), Timestamp: stamp})
	}
	s.edge.write(s.topic, records...)
	s.start(nil, nil).await(func(st status) bool { return st.Sent == int64(len(stamps)) && st.reports("check the clocks") })
	s.center.want(s.target, numbered("", len(stamps))...)
	return s.center.read(s.target)
}

func wantStamp(t *testing.T, r *kgo.Record, original time.Time, replaced bool) {
	t.Helper()
	if !replaced && (r.Timestamp.UnixMilli() != original.UnixMilli() || header(r, "cairn.timestamp") != "") ||
		replaced && (time.Since(r.Timestamp).Abs() > 3*connecttest.Timeout || header(r, "cairn.timestamp") != strconv.FormatInt(original.UnixMilli(), 10)) {
		t.Errorf("record %s from %v has the timestamp %v and the headers %q", r.Value, original, r.Timestamp, r.Headers)
	}
}

func testFutureRecords(t *testing.T, s *scene) {
	now := time.Now()
	stamps := append(slices.Repeat([]time.Time{now.Add(-time.Hour)}, 300), now.Add(2*time.Hour), now.Add(30*time.Minute), time.UnixMilli(5000))
	for i, r := range copyStamped(t, s, stamps...) {
		wantStamp(t, r, stamps[i], i == 300 || i == 302)
	}
}

func testClockAhead(t *testing.T, s *scene) {
	wrong := time.Now().AddDate(3, 0, 0)
	s.clock = clock.NewVirtual(wrong)
	wantStamp(t, copyStamped(t, s, wrong)[0], wrong, true)
}

func testClock1970(t *testing.T, s *scene) {
	s.clock = clock.NewVirtual(time.UnixMilli(9000))
	if r := copyStamped(t, s, time.UnixMilli(8000))[0]; r.Timestamp.UnixMilli() != -1 || header(r, "cairn.timestamp") != "8000" {
		t.Errorf("the timestamp is %v, and the headers are %q", r.Timestamp, r.Headers)
	}
}

// A target that does not say which timestamps it takes.
func testMuteRefusal(t *testing.T, s *scene) {
	s.proxy.set(func() {
		s.proxy.alter = func(resp kmsg.Response) {
			if r, ok := resp.(*kmsg.ProduceResponse); ok {
				r.Topics[0].Partitions[0].ErrorMessage, r.Topics[0].Partitions[0].ErrorRecords = nil, nil
			}
		}
	})
	s.center.create(s.target, 1, "message.timestamp.before.max.ms", "86400000")
	stamps := []time.Time{time.Now().Add(48 * time.Hour), time.Now().Add(-48 * time.Hour)}
	for i, r := range copyStamped(t, s, stamps...) {
		wantStamp(t, r, stamps[i], true)
	}
}
