package kafkaserver

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/wire"
	"cairn/engine/storage/keyindex"
)

// chainOf returns a batch of records of one key, each following the id before it.
func chainOf(t *testing.T, ids ...string) []byte {
	b := batch.NewBuilder(batch.NewOptions())
	for i, id := range ids[1:] {
		b.Append(1_700_000_000_000, []byte("k"), nil, batch.HeaderField{Key: "cairn-id", Value: []byte(id)}, batch.HeaderField{Key: "cairn-after", Value: []byte(ids[i])})
	}
	raw, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// A rejection names the record, and is final only if the node still leads.
func TestOnlyTheLeaderRejectsAConditionalAppend(t *testing.T) {
	var noQuorum atomic.Bool
	r := newRig(t, func(c *rigConfig) {
		c.deps.Recent = func(done func(error)) {
			if noQuorum.Load() {
				done(catalog.ErrNoQuorum)
			} else {
				done(nil)
			}
		}
	})
	r.topic("t", 1, "cairn.append", "conditional")
	c := r.dial()
	try := func(ids ...string) kmsg.ProduceResponseTopicPartition {
		return c.tryProduce(9, produceRequest("t", 0, -1, chainOf(t, ids...)))
	}
	if p := try("", "1", "2"); p.ErrorCode != 0 {
		t.Fatalf("%+v", p)
	}
	p := try("2", "3", "3")
	if p.ErrorCode != kerr.PolicyViolation.Code || len(p.ErrorRecords) != 1 || p.ErrorRecords[0].RelativeOffset != 1 || !strings.Contains(*p.ErrorMessage, "cairn-id must differ") {
		t.Errorf("%+v", p)
	}
	noQuorum.Store(true)
	if p := try("1", "3"); p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("without a quorum: %+v", p)
	}
	noQuorum.Store(false)
	// The metadata has a new epoch, of which the replica knows nothing yet.
	r.apply(catalog.Batch{Changes: []catalog.Change{{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(catalog.PartitionState{
		Leader: rigBroker, LeaderEpoch: 3, LeaderBrokerEpoch: rigEpoch, ISR: []int32{rigBroker}, ControllerEpoch: 1})}}})
	if p := try("1", "3"); p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("in an old epoch: %+v", p)
	}
}

// Settings: cairn.key.partitioner.
func TestAKeyIsNewInOnlyOnePartition(t *testing.T) {
	r := newRig(t)
	r.topic("murmur2", 3, "cairn.append", "conditional", "cairn.key.partitioner", "murmur2")
	r.topic("any", 3, "cairn.append", "conditional", "cairn.key.partitioner", "any")
	r.topic("older", 3, "cairn.append", "conditional")
	c := r.dial()
	for topic, want := range map[string]int{"murmur2": 1, "any": 3, "older": 3} {
		winners := 0
		for partition := range int32(3) {
			p := c.tryProduce(9, produceRequest(topic, partition, -1, chainOf(t, "", "1")))
			if p.ErrorCode == 0 {
				winners++
			} else if p.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*p.ErrorMessage, "partitioner=murmur2_random") {
				t.Errorf("topic %s: %+v", topic, p)
			}
		}
		if winners != want {
			t.Errorf("topic %s has accepted the key in %d partitions, want %d", topic, winners, want)
		}
	}
}

func TestAnIndexedTopicRejectsWhatItsIndexCouldNotRead(t *testing.T) {
	r := newRig(t)
	r.topic("t", 1, "cairn.key.index", "true")
	gzip := func(o *batch.Options) { o.Codec = batch.Gzip }
	large := strings.Repeat("x", limits.RecordBytesMax-100)
	c := r.dial()
	if p := c.tryProduce(9, produceRequest("t", 0, -1, batchOf(gzip, large, large))); p.ErrorCode != 0 {
		t.Errorf("records below the limit: %+v", p)
	}
	if p := c.tryProduce(9, produceRequest("t", 0, -1, batchOf(gzip, "", large+large))); p.ErrorCode != kerr.MessageTooLarge.Code {
		t.Errorf("a record above the limit: %+v", p)
	}
}

func TestKeyQueriesNeedTheRightToRead(t *testing.T) {
	g := newACLRig(t)
	g.topic("keys", 1, "cairn.key.index", "true")
	g.as("root").produce("keys", 0, "a", "b")
	anna := g.as("anna")
	query := keyindex.Query{Key: keyindex.KeyOf([]byte("k1")), Before: math.MaxInt64, AtMs: math.MaxInt64, Limit: 5}.Encode()
	find := func(query []byte) (offsets []int64, code int16) {
		g.wait("the index", func() bool {
			p := anna.listOffsets(7, "keys", 0, -1, func(req *kmsg.ListOffsetsRequest) { req.UnknownTags.Set(wire.KeyQueryTag, query) })
			p.UnknownTags.Each(func(_ uint32, value []byte) { offsets = keyindex.ParseOffsets(value) })
			code = p.ErrorCode
			return code != kerr.ReplicaNotAvailable.Code
		})
		return offsets, code
	}
	g.only([]string{"describe topic"}, "keys")
	if offsets, code := find(query); code != noTopic || offsets != nil {
		t.Errorf("with the right to describe: %v, code %d", offsets, code)
	}
	g.only([]string{"read topic"}, "keys")
	if offsets, code := find(query); code != 0 || !slices.Equal(offsets, []int64{1}) {
		t.Errorf("with the right to read: %v, code %d", offsets, code)
	}
	if _, code := find(query[1:]); code != kerr.InvalidRequest.Code {
		t.Errorf("a malformed query: code %d", code)
	}
}
