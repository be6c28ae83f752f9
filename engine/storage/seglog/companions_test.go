package seglog

import (
	"testing"
	"time"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

func TestATransformsAppendsShareACommit(t *testing.T) {
	r, logs := journaling(t, vfs.NewMem(), 2)
	r.dir.Journal.SetStateTopics(func(topic string) bool { return topic == "state" })
	state, err := r.dir.Create(TopicPartition{"state", 0}, ID{2}, r.cfg)
	if err != nil {
		t.Fatal(err)
	}
	commits := func(producer int64, to ...*Log) int64 {
		before := r.dir.Journal.Stats().Commits
		for _, l := range to {
			b := batch.NewBuilder(batch.Options{BaseOffset: l.View().EndOffset(), LeaderEpoch: 1, ProducerID: producer, Transactional: true})
			b.Append(1, nil, nil)
			built, err := b.Build(nil)
			if err == nil {
				_, err = l.Append(r.clk.Now(), built)
			}
			if err != nil {
				t.Fatal(err)
			}
			l.Flush(false, func(int64, error) {})
			r.sched.RunFor(5 * time.Millisecond)
		}
		r.sched.RunFor(time.Second)
		return r.dir.Journal.Stats().Commits - before
	}
	commits(7, state)
	if transform, other := commits(7, logs[0], state), commits(0, logs...); transform != 1 || other != 2 {
		t.Errorf("a transform takes %d commits, and another producer %d; want 1 and 2", transform, other)
	}
}
