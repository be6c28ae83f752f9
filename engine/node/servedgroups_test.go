package node

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Members of both protocols share a group, which changes its protocol under them. Each record is
// read, and what is read is committed.
func TestServedGroups(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := threeBrokers(t)
	c := s.kafka()
	adm := kadm.NewClient(c)
	if _, err := adm.CreateTopics(t.Context(), 6, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	seen := make(chan string, 10_000)
	member := func(opts ...kgo.Opt) *kgo.Client {
		m := s.kafka(append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.AutoCommitInterval(100*time.Millisecond),
			kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(100*time.Millisecond))...)
		go func() {
			for {
				fetches := m.PollFetches(t.Context())
				if fetches.IsClientClosed() || t.Context().Err() != nil {
					return
				}
				fetches.EachRecord(func(r *kgo.Record) { seen <- string(r.Value) })
			}
		}()
		return m
	}
	read := map[string]bool{}
	all := func(n int) {
		t.Helper()
		produce(t, c, "t", len(read), n)
		for end := time.After(timeout); len(read) < n; {
			select {
			case value := <-seen:
				read[value] = true
			case <-end:
				t.Fatalf("%d of %d records", len(read), n)
			}
		}
	}
	// members waits until a group of that kind has so many.
	members := func(served bool, want int) {
		t.Helper()
		s.eventually(fmt.Sprintf("%d members, assigned by the server: %v", want, served), func() bool {
			if served {
				d, err := adm.DescribeConsumerGroups(t.Context(), "g")
				return err == nil && len(d["g"].Members) == want && d["g"].State == "Stable"
			}
			d, err := adm.DescribeGroups(t.Context(), "g")
			return err == nil && len(d["g"].Members) == want && d["g"].State == "Stable"
		})
	}
	old := member()
	all(100)
	members(false, 1)
	served := member(kgo.ServerSideBalancer())
	members(true, 2)
	clear(read)
	all(200)
	third := member(kgo.ServerSideBalancer())
	members(true, 3)
	served.Close()
	third.Close()
	members(false, 1)
	clear(read)
	all(300)
	old.Close()
	offsets, err := adm.FetchOffsets(t.Context(), "g")
	sum := int64(0)
	offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
	if err != nil || sum != 600 {
		t.Error(fmt.Sprint(sum, " of 600 records are committed"), err)
	}
}

// beat has a member begin in a group, or go on with an epoch.
func beat(t *testing.T, c *kgo.Client, name, member string, epoch int32) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	t.Helper()
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = name, member, epoch
	if epoch == 0 {
		q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.Topics = 10_000, []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	for {
		r, err := q.RequestWith(inTime(t), c)
		if err == nil {
			err = kerr.ErrorForCode(r.ErrorCode)
		}
		switch {
		case errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, kerr.NotCoordinator), errors.Is(err, kerr.CoordinatorLoadInProgress):
			// until the groups' topic exists and is loaded
		case r == nil:
			t.Fatal(err)
		default:
			return r, err
		}
	}
}

// Settings: group.consumer.heartbeat.interval.ms, group.consumer.session.timeout.ms,
// group.consumer.max.size, group.consumer.migration.policy,
// group.consumer.min.heartbeat.interval.ms, group.consumer.max.heartbeat.interval.ms,
// group.consumer.min.session.timeout.ms, group.consumer.max.session.timeout.ms,
// consumer.heartbeat.interval.ms, consumer.session.timeout.ms.
func TestSettingsOfServedGroupsHold(t *testing.T) {
	t.Parallel()
	n, c := configured(t, map[string]string{
		"group.consumer.heartbeat.interval.ms": "2500", "group.consumer.session.timeout.ms": "30000", "group.consumer.max.size": "2",
		"group.consumer.min.heartbeat.interval.ms": "20", "group.consumer.max.heartbeat.interval.ms": "3000",
		"group.consumer.min.session.timeout.ms": "200", "group.consumer.max.session.timeout.ms": "40000",
		"group.consumer.migration.policy": "Downgrade",
	})
	adm := kadm.NewClient(c)
	r, err := beat(t, c, "g", "one", 0)
	if err != nil || r.HeartbeatIntervalMillis != 2500 {
		t.Errorf("heartbeats every %d ms: %v", r.HeartbeatIntervalMillis, err)
	}
	for i, want := range []error{nil, nil, kerr.GroupMaxSizeReached} {
		if _, err := beat(t, c, "full", fmt.Sprint("member ", i), 0); !errors.Is(err, want) {
			t.Errorf("member %d: %v", i, err)
		}
	}
	set := func(name, value string) error {
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 32, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}
		r, err := q.RequestWith(inTime(t), c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(r.Resources[0].ErrorCode)
	}
	for value, taken := range map[string]bool{"19": false, "3001": false, "150": true} {
		if err := set("consumer.heartbeat.interval.ms", value); taken != (err == nil) {
			t.Errorf("heartbeats every %s ms: %v", value, err)
		}
	}
	for value, taken := range map[string]bool{"199": false, "40001": false, "400": true} {
		if err := set("consumer.session.timeout.ms", value); taken != (err == nil) {
			t.Errorf("sessions of %s ms: %v", value, err)
		}
	}
	if r, err := beat(t, c, "g", "one", r.MemberEpoch); err != nil || r.HeartbeatIntervalMillis != 150 {
		t.Errorf("heartbeats of the group every %d ms: %v", r.HeartbeatIntervalMillis, err)
	}
	eventually(t, "the silent member is gone", func() bool {
		d, err := adm.DescribeConsumerGroups(t.Context(), "g")
		return err == nil && d["g"].State == "Empty"
	})

	old := kafkaClient(t, n, kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("t"))
	go old.PollFetches(t.Context())
	eventually(t, "a member that assigns by itself", func() bool {
		d, err := adm.DescribeGroups(t.Context(), "classic")
		return err == nil && d["classic"].State == "Stable"
	})
	if _, err := beat(t, c, "classic", "new", 0); !errors.Is(err, kerr.GroupIDNotFound) {
		t.Errorf("an upgrade that the settings forbid: %v", err)
	}
}

// Settings: group.coordinator.rebalance.protocols.
func TestServedGroupsAreSwitchedOff(t *testing.T) {
	t.Parallel()
	_, c := configured(t, map[string]string{"group.coordinator.rebalance.protocols": "classic, streams"})
	if _, err := beat(t, c, "g", "one", 0); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Error(err)
	}
}
