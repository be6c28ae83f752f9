package mqttconnect

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/format/mqtttopic"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	// The MQTT broker no longer had the source's session, so the messages from the time without a
	// connection are missing. Enable the broker's persistence, and check `mqtt.session.expiry`.
	// Grade: bad.
	codeSessionLost task.Code = "mqtt-session-lost"
	// The MQTT broker refuses to add or remove a subscription. Check the user's permissions there.
	// Grade: bad.
	codeSubscriptionRefused task.Code = "mqtt-subscription-refused"
	// The MQTT broker grants only QoS 0 for a filter, which can lose messages. Grade: bad.
	codeQoSLowered task.Code = "mqtt-qos-lowered"
)

const (
	sessionKey    = "session"
	filterSubject = "filter/"
)

// session is what the source knows of its session at the broker. MQTT has no request that lists a
// session's subscriptions, so the source stores them, in order to remove those that are no longer set.
type session struct {
	// Owner is the broker and the client ID.
	Owner string `json:"owner"`
	// Filters has the granted QoS of each filter, or unconfirmed.
	Filters map[string]int `json:"filters"`
	// Merged are those of Filters that stand for several of the connector's filters, which are the
	// values.
	Merged map[string][]string `json:"merged,omitempty"`
	// Restored means that Filters are from a backup, after which the original may have removed some.
	Restored bool `json:"restored,omitempty"`
}

// served returns the filters whose retained messages the broker has sent.
func (s *session) served() (filters []string) {
	for filter, qos := range s.Filters {
		switch parts, merged := s.Merged[filter]; {
		case qos == unconfirmed, unshared(filter) != filter: // a shared subscription gets no retained messages
		case merged:
			filters = append(filters, parts...)
		default:
			filters = append(filters, filter)
		}
	}
	return filters
}

func (s *session) unconfirm() {
	for filter := range s.Filters {
		s.Filters[filter] = unconfirmed
	}
}

// unconfirmed marks a filter that the broker may or may not have.
const unconfirmed = -1

// subscriptions keeps the session's subscriptions equal to the connector's settings.
type subscriptions struct {
	*broker
	wanted    []string
	qosOf     func(filter string) byte
	writing   context.Context // see source
	selection atomic.Pointer[selection]
	tooWide   chan struct{} // asks maintain to give up the merged subscriptions

	// resume and then maintain own these fields.
	known   session
	refused map[string]bool
	// separate means that mergeAuto merges no filters.
	separate bool
	// possible are the subscriptions for which this connection can receive messages.
	possible []string

	mu       sync.Mutex // protects problems
	problems []task.Finding
}

// resume loads the session for a new connection, before its first message is classified.
func (s *subscriptions) resume(client *mqttclient.Client) {
	s.known = s.load(client.SessionPresent)
	first := &selection{wanted: s.wanted, merged: slices.Collect(maps.Keys(s.known.Merged)), retainAsPublished: s.config.Bridge}
	s.possible = slices.Collect(maps.Keys(s.known.Filters))
	if declined := s.known.declinedMerges(first.wanted); len(declined) > 0 && !client.Identifiers {
		s.separate, first.merged = true, append(first.merged, declined...) // their messages may still be queued
	}
	if first.served = s.known.served(); s.known.Restored {
		s.known.Restored = false
		s.known.unconfirm()
	}
	s.selection.Store(first)
	s.plan(client)
}

// plan returns the subscriptions that the session should have, and publishes their selection.
func (s *subscriptions) plan(client *mqttclient.Client) []string {
	next := *s.selection.Load()
	plan := planFilters(next.wanted, !client.Identifiers && s.merges(), s.refused)
	for _, filter := range plan {
		old, wasMerged := s.known.Merged[filter]
		parts := slices.DeleteFunc(slices.Clone(next.wanted), func(part string) bool { return !mqtttopic.Match(filter, part) })
		qos, exists := s.known.Filters[filter]
		if !exists || qos == unconfirmed || wasMerged && !slices.Equal(old, parts) { // new parts need their retained messages
			s.known.Filters[filter], next.added = unconfirmed, including(next.added, filter)
		}
		if delete(s.known.Merged, filter); !slices.Contains(next.wanted, filter) {
			s.known.Merged[filter], next.merged = parts, including(next.merged, filter)
		}
		s.possible = including(s.possible, filter)
	}
	if next.overlaps = overlapping(s.possible); client.Identifiers {
		next.identified = slices.DeleteFunc(slices.Clone(plan), func(f string) bool { return !slices.Contains(next.overlaps, f) })
	}
	s.selection.Store(&next)
	return plan
}

// including returns a list that has the filter. It does not modify the given one.
func including(filters []string, filter string) []string {
	if slices.Contains(filters, filter) {
		return filters
	}
	return append(slices.Clip(filters), filter)
}

// maintain subscribes, and retries what the broker refuses. The other filters deliver meanwhile.
func (s *subscriptions) maintain(ctx context.Context, client *mqttclient.Client) {
	for tries := 0; ; tries++ {
		problems, complete, err := s.update(ctx, client, client.Version == mqttclient.V5 && tries == 0)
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
		var retry <-chan time.Time
		if s.Succeeded(); !complete {
			retry = time.After(backoff.Delay(tries))
		}
		select {
		case <-retry:
		case <-s.tooWide:
			s.unmerge()
		case <-ctx.Done():
			return
		}
	}
}

// markRestored makes the next connection repeat the stored subscriptions.
func (s *subscriptions) markRestored() error {
	known := session{Restored: true}
	_ = json.Unmarshal(s.env.State.Get(sessionKey), &known) // the key may be absent
	return s.save(&known)
}

func (s *subscriptions) load(present bool) session {
	known, owner := session{Merged: map[string][]string{}}, s.Name+" "+s.config.ClientID
	if json.Unmarshal(s.env.State.Get(sessionKey), &known) != nil || known.Filters == nil {
		return session{Owner: owner, Filters: map[string]int{}, Merged: map[string][]string{}}
	}
	subscribed := slices.ContainsFunc(slices.Collect(maps.Values(known.Filters)), func(qos int) bool { return qos != unconfirmed })
	if !present && known.Owner == owner && subscribed && s.config.SessionExpiry > 0 {
		s.env.Log.Warn("the MQTT broker has lost the connector's session; messages may be missing", "server", s.Name)
		s.env.Incident(task.Incident{Code: codeSessionLost, Effect: task.Gap,
			Text: s.Name + " has lost the connector's session; enable the broker's persistence, and check " + expirySetting})
	}
	if !present || known.Owner != owner { // another address may still lead to the same session
		known.unconfirm()
	}
	known.Owner = owner
	return known
}

// update makes one attempt. With again, it also repeats the confirmed subscriptions. That is harmless in
// MQTT 5, but in 3.1.1 the broker would repeat the retained messages. The error is that of the state.
func (s *subscriptions) update(ctx context.Context, client *mqttclient.Client, again bool) (problems []task.Finding, complete bool, err error) {
	plan, known := s.plan(client), &s.known
	if err := s.save(known); err != nil { // first, so that a crash cannot leave an unknown subscription
		return nil, false, err
	}
	complete = true
	fail := func(verb, filter string, err error) {
		text := fmt.Sprintf("cannot %s %s: %v", verb, filter, err)
		problems, complete = append(problems, task.Finding{Code: codeSubscriptionRefused, Subject: filterSubject + filter, Bad: true, Text: text}), false
	}
	for _, filter := range plan {
		if !again && known.Filters[filter] == int(s.qosOf(filter)) || client.Err() != nil {
			continue
		}
		if err := s.subscribe(ctx, client, filter); err != nil {
			fail("subscribe to", filter, err)
		} else if known.Filters[filter] < int(s.qosOf(filter)) {
			text := fmt.Sprintf("the broker grants only QoS 0 for %s, which can lose messages; allow QoS 1 there, or set QoS 0 here", filter)
			problems = append(problems, task.Finding{Code: codeQoSLowered, Subject: filterSubject + filter, Bad: true, Text: text})
		}
	}
	if !slices.Equal(plan, s.plan(client)) { // the old subscriptions stay until their replacements exist
		return nil, false, s.save(known)
	}
	for _, filter := range slices.Sorted(maps.Keys(known.Filters)) {
		if slices.Contains(plan, filter) {
			continue
		}
		known.Filters[filter] = unconfirmed
		if err := client.Unsubscribe(ctx, filter); err != nil && !s.refused[filter] {
			fail("unsubscribe from", filter, err)
			continue
		}
		delete(known.Filters, filter)
		delete(known.Merged, filter)
	}
	return problems, complete, s.save(known)
}

// subscribe also counts a disconnect as a refusal of a new filter, because some brokers refuse that
// way.
func (s *subscriptions) subscribe(ctx context.Context, client *mqttclient.Client, filter string) error {
	id := 0
	if slices.Contains(s.selection.Load().identified, filter) {
		id = identifierOf(filter)
	}
	granted, err := client.Subscribe(ctx, filter, s.qosOf(filter), id)
	if err == nil {
		s.known.Filters[filter] = int(granted)
	}
	s.refused[filter] = s.known.Filters[filter] == unconfirmed
	return err
}

// save writes nothing if the session is unchanged. The end of a connection must not interrupt it,
// because all later commits would fail.
func (s *subscriptions) save(known *session) error {
	data, _ := json.Marshal(known) // it has only strings and numbers
	return s.env.State.Commit(s.writing, task.Change{Put: map[string][]byte{sessionKey: data}})
}

func (s *subscriptions) findings() []task.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.problems)
}
