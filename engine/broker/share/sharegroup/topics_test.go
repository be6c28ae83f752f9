package sharegroup

import (
	"testing"
	"time"

	"cairn/engine/broker/group"
)

// newTopic has the topic "t" with the id 1.
type newTopic struct{ oneTopic }

func (newTopic) ID(string) ([16]byte, bool) { return [16]byte{1}, true }
func (newTopic) Name(id [16]byte) string    { return "t"[:id[0]] }

func TestARecreatedTopicIsWatchedUntilItsOffsetsAreDeleted(t *testing.T) {
	c, p := newSite(t, 1, time.Minute), group.Partition{Topic: [16]byte{1}}
	c.step(reset(3))
	c.s.replaceTopics(c.s.groups["g"], nil) // as an earlier release has stored it
	c.step(beat("a", 0))
	c.step(beat("a", -1))
	c.restart(anyKind)
	c.s.Tick(c.env)
	c.wantStalled(0)

	c.env.Topics = newTopic{oneTopic{partitions: 1, version: 6}}
	c.restart(anyKind)
	c.s.Tick(c.env)
	c.s.Expire(c.env)
	c.s.RemoveUnused()
	c.step(&Review{Target: group.To("g"), Backlogs: []Backlog{{Offset{Partition: p}, 2}}})
	c.wantStalled(0)
	c.pass(time.Minute)
	c.wantStalled(2)
	if a := c.step(&DeleteOffsets{group.To("g"), map[[16]byte]bool{p.Topic: true}}); len(a.Offsets) != 1 {
		t.Errorf("the deletion has removed %v", a.Offsets)
	}
	c.wantStalled(0)
}

func TestADeletedTopicIsForgotten(t *testing.T) {
	c := newSite(t, 1, time.Minute)
	c.step(reset(3))
	c.env.Topics = oneTopic{version: 6}
	c.s.Tick(c.env)
	for i, kept := range []bool{true, true, false} {
		c.s.Expire(c.env)
		if c.s.Has("g") != kept || (c.s.Bytes() != 0) != kept {
			t.Fatalf("step %d: %d groups, %d bytes", i, c.s.Len(), c.s.Bytes())
		}
		c.pass(deletedRetention / 2)
	}
}
