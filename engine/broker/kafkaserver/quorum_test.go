package kafkaserver

import (
	"sync/atomic"
	"testing"

	"cairn/engine/kafka/catalog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func quorumRequest(topics ...string) *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	for _, t := range topics {
		req.Topics = append(req.Topics, kmsg.DescribeQuorumRequestTopic{Topic: t, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}})
	}
	return req
}

func TestDescribeQuorum(t *testing.T) {
	q := Quorum{Leader: 2, Epoch: 7, End: 100, Members: []QuorumMember{
		{ID: 1, Votes: true, Alive: true, Behind: 3, Host: "a.example", Port: 9601}, {ID: 2, Votes: true, Alive: true, Host: "b.example", Port: 9601},
		{ID: 3, Votes: true, Behind: -1}, {ID: 4, Alive: true},
	}}
	var lost atomic.Bool
	_, c := adminRig(t, func(d *Deps, _ *catalog.Catalog) {
		d.Quorum = func(done func(Quorum, error)) {
			now := q
			if lost.Load() {
				now.Leader = -1
			}
			go done(now, nil)
		}
	})
	for version := range int16(3) {
		resp := query(c, version, quorumRequest("__cluster_metadata", "other", "__cluster_metadata"), kmsg.NewPtrDescribeQuorumResponse())
		p := resp.Topics[0].Partitions[0]
		if p.ErrorCode != 0 || p.LeaderID != 2 || p.LeaderEpoch != 7 || p.HighWatermark != 100 || len(p.CurrentVoters) != 3 || len(p.Observers) != 1 {
			t.Fatalf("version %d: %+v", version, p)
		}
		if v := p.CurrentVoters; v[0].LogEndOffset != 97 || v[1].LogEndOffset != 100 || v[2].LogEndOffset != -1 {
			t.Errorf("version %d: voters %+v", version, v)
		}
		if code := resp.Topics[1].Partitions[0].ErrorCode; code != kerr.UnknownTopicOrPartition.Code {
			t.Errorf("version %d: another topic: code %d", version, code)
		}
		if again := resp.Topics[2].Partitions[0]; again.ErrorCode != kerr.InvalidRequest.Code || len(again.CurrentVoters) != 0 {
			t.Errorf("version %d: asked for twice: %+v", version, again)
		}
		if version == 2 && (len(resp.Nodes) != 4 || resp.Nodes[0].Listeners[0].Host != "a.example") {
			t.Errorf("nodes %+v", resp.Nodes)
		}
	}
	lost.Store(true)
	if code := query(c, 2, quorumRequest("__cluster_metadata"), kmsg.NewPtrDescribeQuorumResponse()).Topics[0].Partitions[0].ErrorCode; code != kerr.NotLeaderForPartition.Code {
		t.Errorf("without a leader: code %d", code)
	}
}

// There are no features to raise; taking one away that is not there is no error.
func TestUpdateFeatures(t *testing.T) {
	_, c := adminRig(t)
	for version := range int16(3) {
		for level, code := range map[int16]int16{0: 0, 1: kerr.InvalidUpdateVersion.Code} {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "group.version", MaxVersionLevel: level, UpgradeType: 1}}
			resp := query(c, version, req, kmsg.NewPtrUpdateFeaturesResponse())
			got := resp.ErrorCode
			if version < 2 {
				got = resp.Results[0].ErrorCode
			}
			if got != code {
				t.Errorf("version %d, level %d: code %d, want %d", version, level, got, code)
			}
		}
	}
}
