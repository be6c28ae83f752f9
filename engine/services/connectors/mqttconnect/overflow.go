package mqttconnect

import (
	"math"
	"slices"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// The MQTT broker has skipped packet IDs, as Mosquitto does for messages that expire or overflow its
// queue. Check its log, and raise `max_queued_messages`. Grade: bad.
const codeBrokerDropped task.Code = "mqtt-broker-dropped"

// consecutiveMin is how many consecutive packet IDs show that a broker counts them up. It is below
// 100, the default queue length of Mosquitto 1.
const consecutiveMin = 90

// resentMax is how far an ID can lie behind the last one because acknowledgements were lost.
const resentMax = 2 * limits.MQTTInFlightMax

// reorderTime is how long a gap may still be filled. mochi-mqtt and FlashMQ can send IDs out of order.
const reorderTime = 3 * time.Second

// packetIDs finds gaps in the packet IDs of a session. It is pure.
//
// MQTT does not report an overflow, and lets a broker choose any unused ID. However, Mosquitto
// increments the session's ID before it tries to queue a message (subs__send in src/subs.c).
type packetIDs struct {
	Last uint16 `json:"last"`
	// Consecutive stays at consecutiveMin, because an overloaded broker drops again and again.
	Consecutive int `json:"consecutive"`
	// Lasting means that the IDs have continued across a reconnection. Aedes starts at a random ID.
	Lasting bool `json:"lasting,omitempty"`

	continuing bool // this connection has had a new message
	irregular  bool // the broker reorders or reuses IDs, so its gaps mean nothing
	skipped    int  // the sum of the unreported gaps, each modulo 65,535
}

// reconnected returns the state for the next connection.
func (p *packetIDs) reconnected(sessionPresent bool) packetIDs {
	if !sessionPresent || p.irregular {
		return packetIDs{}
	}
	return packetIDs{Last: p.Last, Consecutive: p.Consecutive, Lasting: p.Lasting}
}

// observe takes the next message. Mosquitto also skips an ID for each copy that it suppresses, so up
// to copiesMax IDs are no gap.
func (p *packetIDs) observe(d *mqttclient.Delivery, copiesMax int) {
	if d.PacketID == 0 || p.irregular {
		return
	}
	gap := (int(d.PacketID) - int(p.Last) - 1 + math.MaxUint16) % math.MaxUint16
	back := math.MaxUint16 - gap
	switch {
	case d.Duplicate && (p.continuing || p.Last == 0 || back <= resentMax): // it has arrived before
		return
	case p.Last == 0:
		p.Consecutive = 1
	case gap <= copiesMax:
		p.Consecutive = min(p.Consecutive+1, consecutiveMin)
		p.Lasting = p.Lasting || (!p.continuing && !d.Duplicate)
	case d.PacketID <= 2: // the lowest free ID, or an early wraparound, after which Artemis omits 1
		p.irregular, p.skipped = true, 0
	case p.Consecutive < consecutiveMin, !p.continuing && !p.Lasting:
		p.Consecutive = 1
	case !p.continuing && back <= resentMax: // sent again without the flag
	case back <= consecutiveMin, p.skipped > 0 && back <= resentMax: // reordered
		p.irregular, p.skipped = true, 0
	default:
		p.skipped += gap
	}
	p.Last, p.continuing = d.PacketID, !d.Duplicate
}

// checkOverflow schedules a report if the broker has dropped messages before this one.
func (s *source) checkOverflow(client *mqttclient.Client, d *mqttclient.Delivery) {
	copiesMax := 0
	if client.Version != mqttclient.V5 {
		copiesMax = max(len(s.subscriptions.selection.Load().overlaps)-1, 0)
	}
	s.packetIDs.observe(d, copiesMax)
	if s.packetIDs.skipped > 0 && s.overflowDue == nil {
		s.overflowDue = time.After(reorderTime)
	}
}

func (s *source) reportOverflow() {
	// cairn's own server numbers the messages of shared subscriptions separately.
	shared := slices.ContainsFunc(s.subscriptions.wanted, func(f string) bool { return unshared(f) != f })
	if s.packetIDs.skipped > 0 && !shared {
		s.env.Incident(task.Incident{Code: codeBrokerDropped, Effect: task.Gap, Records: int64(s.packetIDs.skipped),
			Text: s.Name + " has skipped their packet IDs, so they have probably overflowed its queue, expired or been denied; " +
				"check its log and its queue limit (the count omits multiples of 65,535)"})
	}
	s.packetIDs.skipped, s.overflowDue = 0, nil
}
