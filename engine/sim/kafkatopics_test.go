package sim

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/broker/replica"
	"cairn/engine/kafka/catalog"
)

const (
	// changingTopic is deleted, recreated and given more partitions.
	changingTopic         = "changing"
	changingPartitionsMax = 4
)

var (
	markTopicDeleted    = newMark("topics deleted")
	markTopicRecreated  = newMark("topics recreated")
	markRecreatedAway   = newMark("topics recreated while a node is down")
	markPartitionsAdded = newMark("partitions added")
)

// incarnationName is a topic's name in a partitionName. For changingTopic it includes part of the
// topic ID, so that each incarnation has its own truth.
func incarnationName(topic string, id [16]byte) string {
	if topic != changingTopic {
		return topic
	}
	return topic + "#" + hex.EncodeToString(id[:6])
}

// kafkaTopic is the topic's name in requests.
func (p partitionName) kafkaTopic() string {
	name, _, _ := strings.Cut(p.topic, "#")
	return name
}

// topicIn returns the partition's topic in a node's catalog, or nil if that lacks this incarnation.
func (p partitionName) topicIn(s *catalog.Snapshot) *catalog.Topic {
	if t := s.Topic(p.kafkaTopic()); t != nil && incarnationName(t.Name, t.ID) == p.topic {
		return t
	}
	return nil
}

// changingPartitions returns the partitions of changingTopic in the first node's catalog.
func (k *kafka) changingPartitions() (all []partitionName) {
	if proc := k.w.nodes[k.w.brokers[0]].proc; proc != nil {
		if t := proc.Catalog().Topic(changingTopic); t != nil && !t.Deleting {
			for n := range t.Partitions {
				all = append(all, partitionName{incarnationName(t.Name, t.ID), int32(n)})
			}
		}
	}
	return all
}

// topicAdmin changes changingTopic, one request at a time. In the end:
//
//   - An incarnation exists unless its deletion was requested, and not if that was acknowledged.
//   - It has all partitions that were acknowledged.
//   - No node has a replica or a directory of an earlier incarnation.
type topicAdmin struct {
	*kafkaClient
	busy         bool
	incarnations []*incarnation
	// deleteInFlight is set once a deletion by name has an unknown outcome. It may hit any later
	// incarnation.
	deleteInFlight bool
}

// incarnation is what the admin knows of a topic ID.
type incarnation struct {
	id                [16]byte
	partitions        int32
	deleting, deleted bool
}

func (i *incarnation) name() string { return incarnationName(changingTopic, i.id) }

func startTopicAdmin(w *world) *topicAdmin {
	a := &topicAdmin{kafkaClient: newKafkaClient(w, "topic admin", 170), busy: true}
	a.create()
	w.sometimes("recreate a topic", 400*time.Millisecond, a.recreate)
	w.sometimes("add a partition", 200*time.Millisecond, a.addPartition)
	return a
}

// create retries until the topic exists and its ID is known.
func (a *topicAdmin) create() {
	topic := kmsg.CreateTopicsRequestTopic{Topic: changingTopic, NumPartitions: 1 + a.w.rand().Int32N(2), ReplicationFactor: -1}
	a.request(a.pick(), &kmsg.CreateTopicsRequest{TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}, 7, func(resp kmsg.Response, err error) {
		if err != nil {
			a.again(a.create)
			return
		}
		switch got := resp.(*kmsg.CreateTopicsResponse).Topics[0]; got.ErrorCode {
		case 0:
			a.exists(got.TopicID, topic.NumPartitions)
		case kerr.TopicAlreadyExists.Code:
			a.describe()
		default:
			a.retriable("CreateTopics", got.ErrorCode, kerr.InvalidReplicationFactor)
			a.again(a.create)
		}
	})
}

func (a *topicAdmin) describe() {
	a.request(a.pick(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(changingTopic)}}}, 12, func(resp kmsg.Response, err error) {
		if err == nil {
			got := resp.(*kmsg.MetadataResponse).Topics[0]
			stale := slices.ContainsFunc(a.incarnations, func(i *incarnation) bool { return i.id == got.TopicID })
			if got.ErrorCode == 0 && !stale {
				a.exists(got.TopicID, int32(len(got.Partitions)))
				return
			}
		}
		a.again(a.create)
	})
}

func (a *topicAdmin) exists(id [16]byte, partitions int32) {
	if len(a.incarnations) > 0 {
		a.w.reach(markTopicRecreated)
		if slices.ContainsFunc(a.w.brokers, func(id uint64) bool { return a.w.nodes[id].proc == nil }) {
			a.w.reach(markRecreatedAway)
		}
	}
	a.incarnations, a.busy = append(a.incarnations, &incarnation{id: id, partitions: partitions}), false
	a.w.trace("%s has created %s", a.name, a.latest().name())
}

func (a *topicAdmin) latest() *incarnation { return a.incarnations[len(a.incarnations)-1] }

func (a *topicAdmin) recreate() {
	if !a.busy {
		a.busy, a.latest().deleting = true, true
		a.deleteTopic(a.w.rand().IntN(2) == 0)
	}
}

// deleteTopic retries by ID, which cannot hit a later incarnation.
func (a *topicAdmin) deleteTopic(byName bool) {
	old := a.latest()
	topic := kmsg.DeleteTopicsRequestTopic{TopicID: old.id}
	if byName {
		topic = kmsg.DeleteTopicsRequestTopic{Topic: new(changingTopic)}
	}
	a.w.trace("%s deletes %s", a.name, old.name())
	a.request(a.pick(), &kmsg.DeleteTopicsRequest{TimeoutMillis: 2000, Topics: []kmsg.DeleteTopicsRequestTopic{topic}}, 6, func(resp kmsg.Response, err error) {
		if err == nil {
			code := resp.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
			if code == 0 || code == kerr.UnknownTopicID.Code {
				old.deleted = true
				a.w.reach(markTopicDeleted)
				a.create()
				return
			}
			a.retriable("DeleteTopics", code)
		}
		a.deleteInFlight = a.deleteInFlight || byName
		a.again(func() { a.deleteTopic(false) })
	})
}

func (a *topicAdmin) addPartition() {
	if a.busy || a.latest().partitions >= changingPartitionsMax {
		return
	}
	a.busy = true
	topic := kmsg.CreatePartitionsRequestTopic{Topic: changingTopic, Count: a.latest().partitions + 1}
	a.request(a.pick(), &kmsg.CreatePartitionsRequest{TimeoutMillis: 2000, Topics: []kmsg.CreatePartitionsRequestTopic{topic}}, 3, func(resp kmsg.Response, err error) {
		a.busy = false
		if err != nil {
			return
		}
		if code := resp.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode; code != 0 {
			a.retriable("CreatePartitions", code, kerr.InvalidPartitions, kerr.InvalidReplicationFactor, kerr.ReassignmentInProgress)
			return
		}
		a.latest().partitions = topic.Count
		a.w.reach(markPartitionsAdded)
	})
}

// mayBeDeleted reports whether a request may have deleted a partition's topic.
func (k *kafka) mayBeDeleted(p partitionName) bool {
	if p.kafkaTopic() != changingTopic {
		return false
	}
	a := k.ordinary.topics
	return a.deleteInFlight || slices.ContainsFunc(a.incarnations, func(i *incarnation) bool { return i.deleting && i.name() == p.topic })
}

func (a *topicAdmin) lacks() (text string) {
	if a.busy {
		return "; a change of a topic has not finished"
	}
	current := a.w.kafka.changingPartitions()
	for _, id := range a.w.brokers {
		b := a.w.nodes[id]
		if b.proc == nil {
			continue
		}
		open := map[string]bool{}
		b.proc.Replicas(func(r *replica.Replica) {
			open[r.TopicPartition().String()] = true
			if p := nameOf(r); p.kafkaTopic() == changingTopic && !slices.Contains(current, p) {
				text += fmt.Sprintf("; node %d still has %v", id, p)
			}
		})
		files, _ := b.mem.List(topicsDir) // a missing directory has none
		for _, f := range files {
			// A name with a dot is a log that waits for its removal, or that was set aside.
			if strings.HasPrefix(f.Name, changingTopic) && !open[f.Name] && !strings.Contains(f.Name, ".") {
				text += fmt.Sprintf("; node %d still has the directory %s", id, f.Name)
			}
		}
	}
	return text
}

func (a *topicAdmin) verify() {
	current := a.w.kafka.changingPartitions()
	for _, i := range a.incarnations {
		last := partitionName{i.name(), i.partitions - 1}
		if i.deleted && slices.Contains(current, partitionName{i.name(), 0}) {
			a.w.failf("%s was deleted, and exists", i.name())
		}
		if !a.w.kafka.mayBeDeleted(last) && !slices.Contains(current, last) {
			a.w.failf("%v was created, and the partitions are %v", last, current)
		}
	}
}

// verifyOrphans checks that no node has set a log aside as an orphan, unless its topic may have been
// deleted. The other replicas would hide the loss of that copy.
func (k *kafka) verifyOrphans() {
	for _, id := range k.w.brokers {
		files, _ := k.w.nodes[id].mem.List(topicsDir) // a missing directory has none
		for _, f := range files {
			if strings.HasSuffix(f.Name, ".orphan-stray") && !strings.HasPrefix(f.Name, changingTopic) {
				k.w.failf("node %d has set %s aside, although its topic was never deleted", id, f.Name)
			}
		}
	}
}
