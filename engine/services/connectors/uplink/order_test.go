package uplink_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/node/connecttest"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/uplink"
)

// growth describes a compacted topic that gets more partitions while a key's old value waits behind
// a backlog in the partition from. The new value goes to the partition to.
type growth struct {
	before, after, target, from, to int32
	// later is the difference of the two values' timestamps.
	later           time.Duration
	down, uncertain bool
}

func (g growth) run(t *testing.T, s *scene) {
	source, target, name := s.edge, s.center, s.target
	if g.down {
		s.typ, source, target, name = uplink.Downlink(), s.center, s.edge, s.topic
	}
	compacted := []string{"cleanup.policy", "compact", "min.compaction.lag.ms", "3600000"}
	source.create(s.topic, g.before, compacted...)
	target.create(name, g.target, compacted...)
	tea := func(partition int32, value string, at time.Time) *kgo.Record {
		return &kgo.Record{Partition: partition, Key: []byte("tea"), Value: []byte(value), Timestamp: at}
	}
	now := time.Now()
	source.write(s.topic, tea(g.from, "first", now))
	l := s.start(nil, nil)
	l.await(sent(1))
	state := l.shutDown()

	var backlog []*kgo.Record
	for i, value := range noise(2000, 1000) {
		backlog = append(backlog, &kgo.Record{Partition: g.from, Key: fmt.Append(nil, i), Value: []byte(value)})
	}
	source.write(s.topic, append(backlog, tea(g.from, "old", now))...)
	must(source.admin.UpdatePartitions(t.Context(), int(g.after), s.topic))(t)
	connecttest.Eventually(t, "the partitions exist", func() bool {
		ends, err := source.admin.ListEndOffsets(t.Context(), s.topic)
		return err == nil && ends.Error() == nil && len(ends[s.topic]) == int(g.after)
	})
	source.client = source.newClient()
	source.write(s.topic, tea(g.to, "new", now.Add(g.later)))

	l = s.start(state, nil)
	l.await(sent(2))
	st := s.start(l.kill(), nil).await(sent(2003))
	if _, reported := tasktest.Incidents(l.env)["link-key-order"]; reported != g.uncertain || len(st.findings) > 0 {
		t.Errorf("the incidents are %v, and after a restart %v", tasktest.Incidents(l.env), st.findings)
	}
	got := slices.DeleteFunc(target.read(name), func(r *kgo.Record) bool { return string(r.Key) != "tea" })
	if !g.uncertain && (!slices.Equal(valuesOf(got), []string{"first", "old", "new"}) || got[0].Partition != got[2].Partition) {
		t.Errorf("the key has the values %q, or is in two partitions", valuesOf(got))
	}
}

func TestAddedPartitions(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"one-to-two":     growth{before: 1, after: 2, target: 1, to: 1}.run,
		"doubled":        growth{before: 3, after: 6, target: 3, from: 1, to: 4}.run,
		"between-old":    growth{before: 2, after: 3, target: 1, from: 1, later: time.Second}.run,
		"clock-back":     growth{before: 1, after: 2, target: 1, to: 1, later: -time.Second, uncertain: true}.run,
		"downlink":       growth{before: 1, after: 3, target: 1, to: 2, down: true}.run,
		"downlink-lower": growth{before: 2, after: 3, target: 1, from: 1, down: true, uncertain: true}.run,
	})
}
