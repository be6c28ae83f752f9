package mqttconnect

import (
	"encoding/json"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

const (
	// After a crash or a broken connection, the MQTT broker sent unacknowledged messages again.
	// Some may have been stored already. Grade: note.
	codeRedelivered task.Code = "mqtt-redelivered"
	// An MQTT connection that carried messages with QoS 0 was interrupted. Such messages are
	// neither queued nor sent again. Grade: bad.
	codeQoS0Gap task.Code = "mqtt-qos0-gap"
	// An MQTT source resumed from a backup. The broker no longer has the messages that the original
	// acknowledged after the backup. Grade: bad.
	codeRestoreGap task.Code = "mqtt-restore-gap"
)

const handoverKey = "handover"

// handover is what a source leaves for the next task. It is stored before the first message and
// after a clean stop, so a crash shows, and an idle task writes nothing.
type handover struct {
	// Unacknowledged means that stored messages may lack their acknowledgement. A broker also marks
	// messages as duplicates that a clean stop has left unread.
	Unacknowledged bool `json:"unacknowledged,omitempty"`
	// QoS0 means that messages with QoS 0 were arriving.
	QoS0 bool `json:"qos0,omitempty"`
	// Copies is copies.open.
	Copies []copySet `json:"copies,omitempty"`
	// PacketIDs is stored only by a clean stop, and removed before the next message.
	PacketIDs packetIDs `json:"packet_ids,omitzero"`
	// Stored is written only by a clean stop, whose last acknowledgements the broker may not have read.
	Stored fingerprints `json:"stored,omitempty"`
}

// takeOver continues from the previous task, or from a backup.
func (s *source) takeOver() error {
	_ = json.Unmarshal(s.env.State.Get(handoverKey), &s.handover) // the key may be absent
	if s.env.State.Get(task.RestoredKey) != nil {
		s.handover = handover{Unacknowledged: true}
		s.env.Incident(task.Incident{Code: codeRestoreGap, Effect: task.Gap,
			Text: s.target + " lacks any messages that the original connector received after the backup"})
		if err := s.subscriptions.markRestored(); err != nil {
			return err
		}
	}
	s.copies.open, s.packetIDs, s.inherited = s.handover.Copies, s.handover.PacketIDs, s.handover.Stored
	return s.interrupted()
}

// interrupted accounts for the end of the previous connection.
func (s *source) interrupted() error {
	s.recent = nil // Unacknowledged covers these messages
	if s.redelivering = s.handover.Unacknowledged; s.handover.QoS0 {
		s.handover.QoS0 = false
		s.env.Incident(task.Incident{Code: codeQoS0Gap, Effect: task.Gap,
			Text: "the connection to " + s.Name + " was interrupted while messages had QoS 0; publish and subscribe with QoS 1"})
	}
	return s.saveHandover()
}

// arrived accounts for a message before it is stored or skipped.
func (s *source) arrived(d *mqttclient.Delivery, stored bool) error {
	if d.QoS > 0 && !d.Duplicate {
		s.redelivering, s.inherited = false, nil // a broker sends the unacknowledged messages first
	}
	if d.QoS > 0 && stored {
		s.recent = s.recent.with(fingerprintOf(d))
	}
	if d.Duplicate && stored && (s.redelivering || s.inherited.contains(d)) {
		s.env.Incident(task.Incident{Code: codeRedelivered, Effect: task.Repeated, Allowed: true, Records: 1,
			Text: s.Name + " sent them again, because a crash or a broken connection left them unacknowledged"})
	}
	qos0 := s.handover.QoS0 || d.QoS == 0 && !d.Retain && stored
	if s.handover.Unacknowledged && s.handover.QoS0 == qos0 && s.handover.Copies == nil && s.handover.PacketIDs.Last == 0 {
		return nil
	}
	s.handover = handover{Unacknowledged: true, QoS0: qos0}
	return s.saveHandover()
}

// leftUnread accounts for a message with QoS 1 that the broker will send again. A new message must
// not then be mistaken for an equal one that had its packet ID before.
func (s *source) leftUnread(d *mqttclient.Delivery) {
	if !d.Duplicate {
		s.inherited, s.recent = nil, s.recent.without(d.PacketID)
	}
}

// handOver records a clean stop, in which every stored message was acknowledged.
func (s *source) handOver() error {
	s.handover = handover{Unacknowledged: s.redelivering, Copies: s.copies.open, PacketIDs: s.packetIDs.reconnected(true)}
	s.handover.Stored = s.inherited.with(s.recent...)
	return s.saveHandover()
}

func (s *source) saveHandover() error {
	data, _ := json.Marshal(s.handover) // it has only numbers and booleans
	if string(data) == "{}" {
		data = nil
	}
	return s.env.State.Commit(s.writing, task.Change{Put: map[string][]byte{handoverKey: data, task.RestoredKey: nil}})
}
