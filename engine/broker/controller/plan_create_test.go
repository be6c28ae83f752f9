package controller

import (
	"fmt"
	"testing"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
)

func TestANewTopicWaitsForTheBrokersOfAStartingCluster(t *testing.T) {
	for _, name := range []string{"requested", "automatic", "__consumer_offsets"} {
		for _, c := range []struct {
			members, brokers int
			waited           bool
			replicas         int // 0 if the topic waits
		}{{1, 1, false, 1}, {2, 1, false, 0}, {2, 2, false, 2}, {5, 2, false, 0}, {5, 3, false, 3}, {5, 2, true, 2}} {
			s := newScene("")
			for id := c.brokers; id < 5; id++ {
				s.set("down", fmt.Sprint(id))
			}
			const witness = 9
			s.f.features = func() feature.Nodes { return append(make(feature.Nodes, c.members), feature.Node{ID: witness}) }
			s.f.removed = func(id int32) bool { return id == witness }
			s.f.newID = func() (catalog.UUID, error) { return catalog.UUID{9}, nil }
			s.f.electedAt = s.f.now - electionGrace + 1
			if c.waited {
				s.f.electedAt--
			}
			if name == "requested" {
				(&topicCreation{req: NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1}}).step(s.w, s.f, false)
			} else {
				(&ensuring{name: name}).step(s.w, s.f)
			}
			if name == "automatic" { // never waits
				c.replicas = c.brokers
			}
			replicas := 0
			if topic := s.w.now.Topic(name); topic != nil {
				replicas = topic.ReplicationFactor()
			} else if s.f.comparing.at != s.f.now+1 {
				t.Errorf("%s, %+v: the next attempt is at %s", name, c, s.f.comparing.at)
			}
			if replicas != c.replicas {
				t.Errorf("%s, %+v: %d replicas", name, c, replicas)
			}
		}
	}
}
