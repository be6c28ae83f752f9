package services_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/base/limits"
	"cairn/engine/node"
)

// clusterWithState returns a node whose transform "copy" has committed the record 1 to the topic "out".
func clusterWithState(t *testing.T) *cluster {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{})
	c.owner().do("POST", "/topics", fields{"name": "in"}).want(201)
	c.feed("in", "1")
	c.owner().do("POST", "/transforms", fields{"name": "copy", "from": "in", "to": "out", "jq": "."}).want(201)
	c.owner().awaitTransform("copy", drained)
	return c
}

func TestClientsCannotChangeTransformState(t *testing.T) {
	c := clusterWithState(t)
	c.owner().do("PUT", "/models/m", onnxFile(t, "ridge")).want(200)
	if r := c.owner().do("GET", "/topics", nil).want(200); bytes.Contains(r.Body, []byte(limits.TransformPrefix)) {
		t.Errorf("the topics are listed: %s", r.Body)
	}
	ctx, producer := t.Context(), c.kafka()
	adm := kadm.NewClient(producer)
	for _, name := range append(c.stateTopics(), limits.TransformPrefix+"_models") {
		for _, h := range []client{c.anonymous(), c.owner()} {
			h.do("DELETE", "/topics/"+name, nil).wantError(409, "internal_topic")
			h.do("POST", "/topics/"+name+"/partitions", fields{"partition_count": 5}).want(400)
			h.do("POST", "/topics/"+name+"/trim", fields{"all": true}).want(400)
			h.do("POST", "/topics/"+name+"/value?key=checkpoint", "{}").want(400)
		}
		want := func(what string, got, want error) {
			t.Helper()
			if !errors.Is(got, want) {
				t.Errorf("%s of %s: %v, want %v", what, name, got, want)
			}
		}
		byID := kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: must(adm.ListTopicsWithInternal(ctx))(t)[name].ID}}}
		want("deletion by ID", kerr.ErrorForCode(must(byID.RequestWith(ctx, producer))(t).Topics[0].ErrorCode), kerr.InvalidTopicException)
		want("a tombstone", producer.ProduceSync(ctx, &kgo.Record{Topic: name, Key: []byte("checkpoint")}).FirstErr(), kerr.InvalidTopicException)
		for _, change := range []kadm.AlterConfig{{Name: "cleanup.policy", Op: kadm.DeleteConfig}, {Name: "cairn.durability", Value: new("replicated")}} {
			want(change.Name, must(adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, name))(t)[0].Err, kerr.InvalidConfig)
		}
		harmless := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
		want("replacing all settings", must(adm.AlterTopicConfigsState(ctx, harmless, name))(t)[0].Err, kerr.InvalidConfig)
		want("min.insync.replicas", must(adm.AlterTopicConfigs(ctx, harmless, name))(t)[0].Err, nil)
	}
	c.anonymous().do("POST", "/topics", fields{"name": limits.TransformPrefix + ".mine"}).want(400)
	c.feed("in", "2")
	c.wantCommitted("out", "1", "2")
	c.owner().do("DELETE", "/models/m", nil).want(204)
	c.owner().do("DELETE", "/transforms/copy", nil).want(204)
	eventually(t, "the state is deleted with its transform", func() bool { return len(c.stateTopics()) == 0 })
}

func TestAFlippedBitInTransformStateIsCorrected(t *testing.T) {
	before := clusterWithState(t)
	before.stop(1)
	segment := must(filepath.Glob(filepath.Join(before.data(1), "*", limits.TransformPrefix+".*", "*.log")))(t)[0]
	data := must(os.ReadFile(segment))(t)
	data[bytes.LastIndex(data, []byte("checkpoint"))] ^= 4
	c := newCluster(t, clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) {
		if err := errors.Join(os.WriteFile(segment, data, 0o600), os.Rename(before.data(1), cfg.Data)); err != nil {
			t.Fatal(err)
		}
	}})
	c.feed("in", "2")
	c.wantCommitted("out", "1", "2")
}

// Each node leads one partition, so two leaders must ask a coordinator on another node.
func TestNoLeaderSplitsALiveTransaction(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, ctx := newCluster(t, clusterOptions{Nodes: 3}), t.Context()
	name, _ := c.owner().newTopic(3, nil)
	producer := c.kafka(kgo.TransactionalID(name), kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{}, &kgo.Record{Partition: 1}, &kgo.Record{Partition: 2}).FirstErr())
	id, epoch, idErr := producer.ProducerID(ctx)
	if err != nil || idErr != nil {
		t.Fatal(err, idErr)
	}
	adm := kadm.NewClient(c.kafka())
	for _, commit := range []bool{false, true} {
		markers := kadm.TxnMarkers{ProducerID: id, ProducerEpoch: epoch, Commit: commit}
		markers.Topics.Add(name, 0, 1, 2)
		eventually(t, "all leaders refuse the marker", func() bool { // a coordinator may still be loading
			refused := 0
			must(adm.WriteTxnMarkers(ctx, markers))(t).EachPartition(func(r kadm.TxnMarkersPartitionResponse) {
				if r.Err == nil {
					t.Fatalf("partition %d has accepted the marker", r.Partition)
				} else if errors.Is(r.Err, kerr.InvalidTxnState) {
					refused++
				}
			})
			return refused == 3
		})
	}
	if err := producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
}

func TestAddingPartitionsWarns(t *testing.T) {
	h := openCluster(t).anonymous()
	_, topic := h.newTopic(1, nil)
	if got := h.do("POST", topic+"/partitions", fields{"partition_count": 2}).want(204).Header.Get("Warning"); !strings.Contains(got, "same key") {
		t.Errorf("the warning is %q", got)
	}
}
