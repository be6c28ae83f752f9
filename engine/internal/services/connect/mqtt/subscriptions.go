package mqtt

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"cairn/engine/internal/services/connect/mqtt/mqttclient"
	"cairn/engine/internal/services/connect/task"
)

const sessionKey = "session"

// session is what the source knows of its session at the broker. MQTT has no request that lists a
// session's subscriptions, so the source stores them, in order to remove those that are no longer set.
type session struct {
	// Owner is the broker and the client ID.
	Owner string `json:"owner"`
	// Filters has the granted QoS of each filter, or unconfirmed.
	Filters map[string]int `json:"filters"`
}

// unconfirmed marks a filter that the broker may or may not have.
const unconfirmed = -1

// subscriptions keeps the session's subscriptions equal to the connector's settings.
type subscriptions struct {
	*broker
	running context.Context // the task's

	mu          sync.Mutex // protects the fields below
	problems    []task.Finding
	sessionLost bool
}

// maintain subscribes, and retries what the broker refuses. The other filters deliver meanwhile.
func (s *subscriptions) maintain(ctx context.Context, client *mqttclient.Client, version mqttclient.Version) {
	known := s.load(client.SessionPresent)
	for tries := 0; ; tries++ {
		problems, complete, err := s.update(ctx, client, &known, version == mqttclient.V5 && tries == 0)
		if ctx.Err() != nil || client.Err() != nil {
			return
		}
		if err != nil {
			s.env.Fail(err)
			return
		}
		s.mu.Lock()
		s.problems = problems
		s.mu.Unlock()
		if s.Succeeded(); complete || !task.Sleep(ctx, task.Backoff(tries)) {
			return
		}
	}
}

func (s *subscriptions) load(present bool) session {
	var known session
	owner := s.Name + " " + s.config.ClientID
	if json.Unmarshal(s.env.State.Get(sessionKey), &known) != nil || known.Filters == nil {
		return session{owner, map[string]int{}}
	}
	if !present && known.Owner == owner {
		s.env.Log.Warn("the MQTT broker has lost the connector's session; messages may be missing", "server", s.Name)
		s.mu.Lock()
		s.sessionLost = true
		s.mu.Unlock()
	}
	if !present || known.Owner != owner { // another address may still lead to the same session
		for filter := range known.Filters {
			known.Filters[filter] = unconfirmed
		}
	}
	known.Owner = owner
	return known
}

// update makes one attempt. With again, it also repeats the confirmed subscriptions. That is harmless in
// MQTT 5, but in 3.1.1 the broker would repeat the retained messages. The error is that of the state.
func (s *subscriptions) update(ctx context.Context, client *mqttclient.Client, known *session, again bool) (problems []task.Finding, complete bool, err error) {
	wanted := s.env.Config.List(filtersSetting)
	for _, filter := range wanted {
		if _, ok := known.Filters[filter]; !ok {
			known.Filters[filter] = unconfirmed
		}
	}
	if err := s.save(known); err != nil { // first, so that a crash cannot leave an unknown subscription
		return nil, false, err
	}
	complete = true
	fail := func(verb, filter string, err error) {
		problems, complete = append(problems, task.Finding{Bad: true, Text: fmt.Sprintf("cannot %s %s: %v", verb, filter, err)}), false
	}
	for _, filter := range wanted {
		if !again && known.Filters[filter] == int(s.qos) {
			continue
		}
		granted, err := client.Subscribe(ctx, filter, s.qos)
		if err != nil {
			fail("subscribe to", filter, err)
			continue
		}
		if known.Filters[filter] = int(granted); granted < s.qos {
			problems = append(problems, task.Finding{Text: fmt.Sprintf("the broker grants only QoS 0 for %s, which can lose messages", filter)})
		}
	}
	for _, filter := range slices.Sorted(maps.Keys(known.Filters)) {
		if slices.Contains(wanted, filter) {
			continue
		}
		known.Filters[filter] = unconfirmed
		if err := client.Unsubscribe(ctx, filter); err != nil {
			fail("unsubscribe from", filter, err)
			continue
		}
		delete(known.Filters, filter)
	}
	return problems, complete, s.save(known)
}

// save writes nothing if the session is unchanged. The end of a connection must not interrupt it,
// because all later commits would fail.
func (s *subscriptions) save(known *session) error {
	data, _ := json.Marshal(known) // it has only strings and numbers
	return s.env.State.Commit(s.running, task.Change{Put: map[string][]byte{sessionKey: data}})
}

func (s *subscriptions) findings() []task.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	findings := slices.Clone(s.problems)
	if s.sessionLost {
		findings = append(findings, task.Finding{Text: "the broker has lost the connector's session, so messages from the time without a connection may be " +
			"missing; enable the broker's persistence, and check " + expirySetting})
	}
	return findings
}
