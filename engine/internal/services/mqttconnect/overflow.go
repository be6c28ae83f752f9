package mqttconnect

import (
	"math"
	"slices"
	"time"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/mqttconnect/mqttclient"
	"cairn/engine/limits"
)

// The MQTT broker has skipped packet IDs, as Mosquitto does for messages that expire or overflow its
// queue. Check its log, and raise `max_queued_messages`. Grade: bad.
const codeBrokerDropped task.Code = "mqtt-broker-dropped"

// consecutiveMin is how many consecutive packet IDs show that a broker counts them up. It is below
// 100, the default queue length of Mosquitto 1.
const consecutiveMin = 90

// reorderTime is how long a gap may still be filled. mochi-mqtt and FlashMQ can send IDs out of order.
const reorderTime = 3 * time.Second

// packetIDs finds gaps in the packet IDs of one connection. It is pure.
//
// MQTT does not report an overflow, and lets a broker choose any unused ID. However, Mosquitto
// increments the session's ID before it tries to queue a message (subs__send in src/subs.c).
type packetIDs struct {
	last        uint16
	consecutive int  // stays at consecutiveMin, because an overloaded broker drops again and again
	irregular   bool // the broker reorders or reuses IDs, so its gaps mean nothing
	skipped     int  // the sum of the unreported gaps, each modulo 65,535
}

// observe takes the next message. Mosquitto also skips an ID for each copy that it suppresses, so up
// to copiesMax IDs are no gap.
func (p *packetIDs) observe(d *mqttclient.Delivery, copiesMax int) {
	if d.PacketID == 0 || d.Duplicate || p.irregular {
		return
	}
	gap := (int(d.PacketID) - int(p.last) - 1 + math.MaxUint16) % math.MaxUint16
	switch {
	case p.last == 0 || gap <= copiesMax:
		p.consecutive = min(p.consecutive+1, consecutiveMin)
	case d.PacketID <= 2: // the lowest free ID, or an early wraparound, after which Artemis omits 1
		p.irregular, p.skipped = true, 0
	case p.consecutive < consecutiveMin:
		p.consecutive = 1
	case p.skipped > 0 && gap >= math.MaxUint16-limits.MQTTInFlightMax: // a step back into a gap
		p.irregular, p.skipped = true, 0
	default:
		p.skipped += gap
	}
	p.last = d.PacketID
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
