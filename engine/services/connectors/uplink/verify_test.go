package uplink

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/servicekit/kafkaclient"
)

func TestWhenATargetCountsAsReplaced(t *testing.T) {
	g, old, other := gapDetector{direction: up}, [16]byte{1}, &kafkaclient.Topic{ID: [16]byte{2}}
	missing, target := &kafkaclient.Topic{Err: kerr.UnknownTopicOrPartition}, &topic{targetID: old}
	for i, step := range []struct {
		meta *kafkaclient.Topic
		want bool
	}{
		{missing, false}, {&kafkaclient.Topic{ID: old}, false}, {missing, false}, {missing, true},
		{&kafkaclient.Topic{Err: kerr.TopicAuthorizationFailed}, false}, {&kafkaclient.Topic{}, false}, {other, true},
	} {
		if got := g.replaced(target, step.meta); got != step.want {
			t.Errorf("step %d: got %t", i, got)
		}
	}
	if g.replaced(&topic{}, other) {
		t.Error("a topic's first ID counts as a replacement")
	}
}
