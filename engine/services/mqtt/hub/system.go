package hub

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/format/mqtttopic"
	"cairn/engine/services/mqtt/state"
)

const (
	systemPrefix = "$SYS/broker/"
	// systemInterval is Mosquitto's default of sys_interval.
	systemInterval state.Time = 10_000
	// systemAgeMax is the age up to which a new subscriber gets the previous values.
	systemAgeMax state.Time = 1000
)

// loadMinutes are the periods of the moving averages.
var loadMinutes = [...]float64{1, 5, 15}

// traffic counts since the hub has started.
type traffic struct {
	// packetsReceived and responses leave out CONNECT and the PUBLISH packets to clients.
	packetsReceived, responses             int64
	bytesReceived, bytesSent               int64
	payloadBytesReceived, payloadBytesSent int64
	connects, connectionsMax, expired      int64
	disconnects                            [state.Reasons]int64
}

func (t *traffic) connected(connections int) {
	t.connects++
	t.connectionsMax = max(t.connectionsMax, int64(connections))
}

// system publishes statistics below $SYS/broker, with the topics and formats of Mosquitto's
// src/sys_tree.c. They have QoS 0 and stay out of the log, so new subscribers get their "retained"
// values from here. Nothing runs while no connected client subscribes.
type system struct {
	hub *Hub
	// due is the time of the next update, or 0 without subscribers.
	startedAt, updatedAt, due state.Time
	values                    []statistic
	loads                     map[string]load
}

type statistic struct{ topic, payload string }

// load has the moving averages of a counter's increase per minute.
type load struct {
	count    int64
	averages [len(loadMinutes)]float64
}

func newSystem(h *Hub) system {
	// Only this counter continues from earlier hubs.
	loads := map[string]load{"publish/dropped": {count: sumOf(h.totals().Dropped)}}
	return system{hub: h, startedAt: h.now, updatedAt: h.now, loads: loads}
}

func isSystem(filter string) bool { return strings.HasPrefix(filter, "$SYS/") }

func (s *system) noteSubscription(sub *state.Subscription) {
	if _, filter, _ := mqtttopic.SplitShared(sub.Filter); s.due == 0 && isSystem(filter) {
		s.due = s.hub.now + systemInterval
	}
}

// refresh precedes a new subscription.
func (s *system) refresh() {
	if s.values == nil || s.hub.now-s.updatedAt > systemAgeMax {
		s.publish()
	}
}

// sendCurrent gives a new subscription the values that it matches.
func (s *system) sendCurrent(c *Conn, sub *state.Subscription) {
	if !isSystem(sub.Filter) {
		return
	}
	s.hub.state.Retained.Examined += int64(len(s.values))
	for _, v := range s.values {
		if mqtttopic.Match(sub.Filter, v.topic) && c.rights.MayReceive(v.topic) {
			c.push(delivery{message: newBuffered(s.messageOf(v), s.hub.log.Next), via: sub, retain: true})
		}
	}
}

func (s *system) publishIfDue() {
	if s.due.Passed(s.hub.now) {
		s.publish()
	}
}

// publish sends the values that have changed.
func (s *system) publish() {
	h, previous := s.hub, s.values
	s.values, s.updatedAt, s.due = s.measure(), h.now, 0
	for i, v := range s.values {
		m := s.messageOf(v)
		targets := slices.DeleteFunc(h.state.Route(m), func(t state.Target) bool { return !hasConnection(t) })
		if len(targets) == 0 {
			continue
		}
		s.due = h.now + systemInterval
		if previous == nil || previous[i] != v {
			h.broadcast(newBuffered(m, h.log.Next), slices.Clone(targets))
		}
	}
}

func hasConnection(t state.Target) bool {
	if t.Group == nil {
		return t.Session.Connection != nil
	}
	return slices.ContainsFunc(t.Group.Members, func(m *state.Subscription) bool { return m.Session.Connection != nil })
}

func (s *system) messageOf(v statistic) *state.Message {
	return &state.Message{Topic: v.topic, Payload: []byte(v.payload), Retain: true, Time: s.hub.log.Timestamp}
}

// measure returns the same topics in the same order each time.
func (s *system) measure() []statistic {
	h := s.hub
	t, totals := &h.traffic, h.totals()
	all := []statistic{
		{systemPrefix + "version", "cairn version " + h.cfg.Version},
		{systemPrefix + "uptime", fmt.Sprintf("%d seconds", (h.now-s.startedAt)/1000)},
	}
	add := func(value int64, names ...string) {
		for _, name := range names {
			all = append(all, statistic{systemPrefix + name, strconv.FormatInt(value, 10)})
		}
	}
	add(int64(totals.Sessions), "clients/total")
	add(int64(totals.Connections), "clients/connected", "clients/active")
	add(int64(totals.Sessions-totals.Connections), "clients/disconnected", "clients/inactive")
	add(t.connectionsMax, "clients/maximum")
	add(t.expired, "clients/expired")
	add(int64(totals.Subscriptions), "subscriptions/count")
	add(int64(h.state.Groups.Len()), "shared_subscriptions/count")
	add(int64(totals.Retained), "retained messages/count")
	add(int64(totals.Retained+totals.Queued), "messages/stored", "store/messages/count")
	add(totals.LogBytes, "store/messages/bytes")
	add(totals.MemoryBytes, "heap/current")
	add(t.payloadBytesReceived, "publish/bytes/received")
	add(t.payloadBytesSent, "publish/bytes/sent")
	for _, counter := range []struct {
		name, load string
		count      int64
	}{
		{"messages/received", "messages/received", t.packetsReceived + t.connects},
		{"messages/sent", "messages/sent", t.responses + totals.Sent},
		{"bytes/received", "bytes/received", t.bytesReceived},
		{"bytes/sent", "bytes/sent", t.bytesSent},
		{"publish/messages/received", "publish/received", totals.Received},
		{"publish/messages/sent", "publish/sent", totals.Sent},
		{"publish/messages/dropped", "publish/dropped", sumOf(totals.Dropped)},
		{"connections/socket/count", "sockets", t.connects},
		{"", "connections", t.connects},
	} {
		if counter.name != "" {
			add(counter.count, counter.name)
		}
		l := s.loads[counter.load].advanced(counter.count, h.now-s.updatedAt)
		s.loads[counter.load] = l
		for i, minutes := range loadMinutes {
			all = append(all, statistic{fmt.Sprintf("%sload/%s/%.0fmin", systemPrefix, counter.load, minutes), fmt.Sprintf("%.2f", l.averages[i])})
		}
	}
	return all
}

// advanced spreads the increase evenly over the elapsed time, which is long after a time without
// subscribers.
func (l load) advanced(count int64, elapsed state.Time) load {
	if elapsed <= 0 {
		return l
	}
	minutes := float64(elapsed) / 60_000
	rate := float64(count-l.count) / minutes
	for i, period := range loadMinutes {
		l.averages[i] = rate + (l.averages[i]-rate)*math.Exp(-minutes/period)
	}
	l.count = count
	return l
}

func sumOf(counts map[string]int64) (sum int64) {
	for _, n := range counts {
		sum += n
	}
	return sum
}
