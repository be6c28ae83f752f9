package controller

import (
	"fmt"
	"testing"

	"cairn/engine/broker/catalog"
	"cairn/engine/internal/feature"
)

func TestANewTopicWaitsForTheBrokersOfAStartingCluster(t *testing.T) {
	for _, name := range []string{"new", "__consumer_offsets"} {
		for _, c := range []struct {
			members, brokers int
			waited           bool
			replicas         int // 0 if the topic waits
		}{{1, 1, false, 1}, {2, 1, false, 0}, {2, 2, false, 2}, {5, 2, false, 0}, {5, 3, false, 3}, {5, 2, true, 2}} {
			s := newScene("")
			for id := c.brokers; id < 5; id++ {
				s.set("down", fmt.Sprint(id))
			}
			s.f.features = func() feature.Nodes { return make(feature.Nodes, c.members) }
			s.f.newID = func() (catalog.UUID, error) { return catalog.UUID{9}, nil }
			s.f.electedAt = s.f.now - electionGrace + 1
			if c.waited {
				s.f.electedAt--
			}
			(&ensuring{name: name}).step(s.w, s.f)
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
