package records

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A consumer is idle only while the leaders of all its partitions answer.
func TestReach(t *testing.T) {
	var r fetchTracker
	ctx := context.Background()
	leader := func(_ string, partition int32) int32 { return partition % 2 }
	received := func(node int32, key int16, err error) {
		r.OnBrokerRead(kgo.BrokerMetadata{NodeID: node}, key, 0, 0, 0, err)
	}
	all := func(later time.Duration) bool {
		_, all := r.since(leader, time.Now().Add(later), time.Minute)
		return all
	}
	for _, step := range []struct {
		name string
		do   func()
		all  bool
	}{
		{"before the group has assigned anything", func() { received(0, fetchKey, nil) }, false},
		{"with no partition, because others have them all", func() { r.assign(ctx, nil, nil) }, true},
		{"with partitions of two nodes", func() { r.assign(ctx, nil, map[string][]int32{"t": {0, 1}}) }, false},
		{"one node answers something else", func() { received(0, 3, nil) }, false},
		{"one node answers", func() { received(0, fetchKey, nil) }, false},
		{"both answer", func() { received(1, fetchKey, nil) }, true},
		{"a connection breaks", func() { received(1, fetchKey, errors.New("reset")) }, false},
		{"it is back", func() { received(1, fetchKey, nil) }, true},
		{"the group is assigned anew", func() { r.revoke(ctx, nil, map[string][]int32{"t": {1}}) }, false},
		{"with one partition less", func() { r.assign(ctx, nil, nil); received(0, fetchKey, nil) }, true},
	} {
		step.do()
		if got := all(0); got != step.all {
			t.Errorf("%s: all partitions can be read: %v", step.name, got)
		}
	}
	if all(2 * time.Minute) {
		t.Error("a node that was silent for two minutes counts")
	}
}
