package group

import (
	"bytes"
	"testing"

	"cairn/engine/kafka/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOffsetBelongsToOneIncarnationOfItsTopic(t *testing.T) {
	topics := someTopics{counts: map[string]int32{"a": 1}, version: 1}
	b := newServedBench(t, topics.counts)
	recreate := func() {
		topics.life++
		b.set.Topics = topics
		b.Configure(b.set, 1<<20)
	}
	commit := func(offset int64, of batch.Txn) {
		id, _ := topics.ID("a")
		b.request(&Commit{
			Target: To("g"), Generation: -1, Retention: -1, Txn: of,
			Topics: []CommitTopic{{Topic: "a", TopicID: id, Partitions: []CommitPartition{{Offset: offset}}}},
		})
	}
	expect := func(when string, want int64) {
		t.Helper()
		one := b.request(&FetchOffsets{Target: To("g"), Topics: []TopicPartitions{{"a", []int32{0}}}}).(*FetchResponse).Topics
		all := b.request(&FetchOffsets{Target: To("g"), All: true}).(*FetchResponse).Topics
		if one[0].Partitions[0].Offset != want || (len(all) == 0) != (want == -1) {
			t.Errorf("%s: got %+v and the list %+v, expected offset %d", when, one, all, want)
		}
	}
	commit(7, batch.Txn{})
	expect("after a commit", 7)
	recreate()
	expect("after a deletion that the coordinator missed", -1)
	commit(7, batch.Txn{})
	expect("after the same commit for the new topic", 7)
	b.TopicsDeleted(Time{}, []string{"a"})
	expect("after a late notice of the deletion", 7)
	commit(9, batch.Txn{Producer: 1})
	recreate()
	b.EndTransaction(1, true)
	expect("after a transaction that outlived the topic", -1)
	b.commitOffset("g", 0, 3, "", batch.Txn{})
	expect("without a topic ID, as earlier releases commit", 3)
}

func TestReadersOfVersion3CanIgnoreTheTopicID(t *testing.T) {
	o := offset{topicID: [16]byte{1, 15: 2}, offset: 3, leaderEpoch: 4, metadata: "five", committed: 6, expire: -1}
	kafka := kmsg.OffsetCommitValue{Version: 3, TopicID: o.topicID, Offset: 3, LeaderEpoch: 4, Metadata: "five", CommitTimestamp: 6}
	if !bytes.HasPrefix(offsetValue(&o), kafka.AppendTo(nil)) {
		t.Errorf("the value is %x, expected %x first", offsetValue(&o), kafka.AppendTo(nil))
	}
	kafka.Version = 4
	for _, value := range [][]byte{offsetValue(&o), kafka.AppendTo(nil)} {
		if got, err := parseOffset(value); err != nil || *got != o {
			t.Errorf("read %+v, %v", got, err)
		}
	}
}
