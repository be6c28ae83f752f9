package mqttconnect

import (
	"slices"
	"time"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// A merged subscription prevents copies, but the messages that it adds take room in the broker's
// queue, which may then overflow. So with mergeAuto, a source gives it up once those messages
// exceed the wanted ones by surplusMax. Copies are the lesser harm, because they are counted.
const (
	mergeAuto  = "auto"
	surplusMax = 500
	// backlogTime is how long after a session resumes its messages count as queued ones.
	backlogTime = 30 * time.Second
	// replayTime is how long after a session resumes a new subscription may bring retained messages.
	replayTime = 10 * time.Minute
)

// While an MQTT source was disconnected, the broker queued many messages that match only a merged
// subscription (`mqtt.topics.merge`), and none of the source's filters. If the queue overflowed,
// wanted messages are missing. The source narrows its subscriptions. Grade: bad.
const codeQueueCrowded task.Code = "mqtt-queue-crowded"

// unwanted reports whether only a merged filter matches a topic.
func (s *selection) unwanted(topic string) bool {
	return matching(s.merged, topic) > 0 && matching(s.wanted, topic) == 0
}

// weigh counts a message for or against the merged subscriptions. Retained ones come only once.
func (s *source) weigh(d *mqttclient.Delivery) {
	if d.Retain || s.surplus == surplusMax {
		return
	}
	if !s.subscriptions.selection.Load().unwanted(d.Topic) {
		s.surplus = max(s.surplus-1, 0)
		return
	}
	if s.surplus++; s.surplus < surplusMax || s.env.Config.String(mergeSetting) != mergeAuto {
		return
	}
	s.subscriptions.tooWide <- struct{}{} // only once, so there is room
	if d.QoS > 0 && time.Since(s.resumed) < backlogTime {
		s.env.Incident(task.Incident{Code: codeQueueCrowded, Effect: task.Gap,
			Text: s.Name + " had queued many messages that match no filter; check its log for dropped messages"})
	}
}

func (s *subscriptions) merges() bool {
	mode := s.env.Config.String(mergeSetting)
	return mode == "true" || mode == mergeAuto && !s.separate
}

// unmerge makes the next plan use the connector's own filters, without their retained messages.
func (s *subscriptions) unmerge() {
	next := *s.selection.Load()
	next.served, next.added, s.separate = s.known.served(), nil, true
	s.selection.Store(&next)
}

// declinedMerges returns the wider filters that a session does without, since it has their parts.
func (s *session) declinedMerges(wanted []string) []string {
	own := slices.DeleteFunc(slices.Clone(wanted), func(f string) bool { _, ok := s.Filters[f]; return !ok })
	return slices.DeleteFunc(planFilters(own, true, nil), func(f string) bool { return slices.Contains(own, f) })
}
