package uplink_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
)

// restoreEdge replaces the edge's topic with its first records, and marks the state, as a restore does.
// A state without keys stands for a backup without positions.
func (s *scene) restoreEdge(state *tasktest.State, end int) {
	id := func() []byte {
		return new(must(kadm.NewClient(s.edge.newClient()).ListTopics(s.t.Context(), s.topic))(s.t)[s.topic].ID)[:]
	}
	topic, records := stored.RestoredTopic{Ends: []int64{int64(end)}}, s.edge.read(s.topic)[:end]
	if len(state.Keys()) > 0 {
		topic.Was = id()
	}
	s.edge.delete(s.topic)
	s.edge.create(s.topic, 1)
	for i, r := range records {
		records[i] = &kgo.Record{Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	}
	s.edge.write(s.topic, records...)
	topic.ID = id()
	value := must(json.Marshal(stored.Restore{Cluster: s.env(nil).ClusterID, Topics: map[string]stored.RestoredTopic{s.topic: topic}}))(s.t)
	must(0, state.Commit(s.t.Context(), task.Change{Put: map[string][]byte{task.RestoredKey: value}}))(s.t)
	s.cluster = "restored-cluster"
}

// disaster describes a backup with the position 100 and 1,000 records. The original goes on to deliver
// the records below delivered. The restored site gets new records that equal those it has lost.
type disaster struct {
	delivered                                  int
	writeOnly, shared, appendTime, old, latest bool
	// followed means that another producer writes after the original's last record.
	followed bool
	// from is where the restored link starts to send, and counted how many repeats it reports.
	from, counted int
}

func (d disaster) run(t *testing.T, s *scene) {
	values, began, config := noise(1100, 1000), time.Now().Add(-time.Hour), keyValues{}
	write := func(from, to int) {
		var records []*kgo.Record
		for i := from; i < to; i++ {
			records = append(records, &kgo.Record{Value: []byte(values[i]), Timestamp: began.Add(time.Duration(i/5) * time.Millisecond)})
		}
		s.edge.write(s.topic, records...)
	}
	s.edge.create(s.topic, 1)
	if s.proxy.writeOnly.Store(d.writeOnly); d.appendTime {
		s.center.create(s.target, 1, "message.timestamp.type", "LogAppendTime")
	}
	write(0, 100)
	l := s.start(nil, nil)
	l.await(sent(100))
	state := l.kill() // with the last batch in flight
	backup, want := state.TakeOver(), slices.Clone(values[:100])
	if d.shared {
		s.center.produce(s.target, "other")
		want = append(want, "other")
	}
	write(100, d.delivered)
	l = s.start(state.TakeOver(), nil)
	l.await(sent(d.delivered))
	l.shutDown()
	if want = append(want, values[100:d.delivered]...); d.followed {
		s.center.produce(s.target, "other")
		want = append(want, "other")
	}
	if write(d.delivered, 1000); d.old {
		backup = &tasktest.State{}
	}
	if d.latest {
		config["start.from"] = "latest"
	}
	s.restoreEdge(backup, 1000)
	write(1000, 1100)

	l = s.start(backup, config)
	st := l.await(func(st status) bool { return st.Sent >= 1100 || d.latest && st.Sent >= 100 })
	s.center.want(s.target, slices.Concat(want, values[d.from:])...)
	if st.PossiblyTwice != int64(d.counted) || tasktest.Incidents(l.env)[task.CodeRestoreRepeated].Records != st.PossiblyTwice ||
		(len(st.findings) == 1) != (d.counted > 0 || d.latest) || backup.Get(task.RestoredKey) != nil {
		t.Errorf("the status is %+v", st)
	}
}

func TestRestore(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"nothing-sent":      disaster{delivered: 100, from: 100}.run,
		"partly-sent":       disaster{delivered: 700, from: 700, shared: true}.run,
		"beyond":            disaster{delivered: 1050, from: 1000}.run,
		"append-time":       disaster{delivered: 1050, from: 1000, appendTime: true}.run,
		"write-only":        disaster{delivered: 700, from: 700, writeOnly: true}.run,
		"write-only-beyond": disaster{delivered: 1050, from: 1000, writeOnly: true}.run,
		"write-only-shared": disaster{delivered: 700, counted: 701, writeOnly: true, shared: true}.run,
		"followed":          disaster{delivered: 702, from: 702, followed: true}.run,
		"write-only-follow": disaster{delivered: 702, counted: 703, writeOnly: true, followed: true}.run,
		"old-backup":        disaster{delivered: 700, counted: 700, old: true}.run,
		"old-beyond":        disaster{delivered: 1050, counted: 1000, old: true}.run,
		"old-latest":        disaster{delivered: 700, from: 1000, old: true, latest: true}.run,
		"two-topics":        testRestoreWithTwoSourceTopics,
		"downlink":          func(t *testing.T, s *scene) { testRestoredDownlink(t, s, false) },
		"old-downlink":      func(t *testing.T, s *scene) { testRestoredDownlink(t, s, true) },
	})
}

func testRestoredDownlink(t *testing.T, s *scene, old bool) {
	s.typ = uplink.Downlink()
	s.center.create(s.topic, 1)
	s.center.produce(s.topic, "a")
	l := s.start(nil, nil)
	l.await(sent(1))
	state := l.shutDown()
	backup, repeated := state.TakeOver(), []string(nil)
	s.center.produce(s.topic, "b", "c", "d")
	l = s.start(state.TakeOver(), nil)
	l.await(sent(4))
	if l.shutDown(); old {
		backup, repeated = &tasktest.State{}, []string{"a", "b", "c"}
	}
	s.restoreEdge(backup, 3)
	if st := s.start(backup, nil).await(sent(4)); st.PossiblyTwice != int64(len(repeated)) || (len(st.findings) > 0) != old {
		t.Errorf("the status is %+v", st)
	}
	s.edge.want(s.topic, append(repeated, "a", "b", "c", "d")...)
}

// The copy of an equal record from another source topic is no proof of delivery.
func testRestoreWithTwoSourceTopics(_ *testing.T, s *scene) {
	other, now := s.topic+"-other", time.Now()
	config := keyValues{"topics": s.topic + "," + other, "topic.template": s.target}
	s.edge.create(s.topic, 1)
	s.edge.create(other, 1)
	s.edge.produce(s.topic, "a")
	l := s.start(nil, config)
	l.await(sent(1))
	s.edge.write(other, &kgo.Record{Key: []byte("k"), Value: []byte("on"), Timestamp: now})
	l.await(sent(2))
	backup := l.shutDown()
	s.edge.write(s.topic, &kgo.Record{Key: []byte("k"), Value: []byte("on"), Timestamp: now})
	s.restoreEdge(backup, 2)
	s.start(backup, config).await(sent(3))
	s.center.want(s.target, "a", "on", "on")
}
