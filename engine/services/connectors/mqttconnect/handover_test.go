package mqttconnect

import (
	"testing"

	"cairn/engine/base/limits"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

func TestCleanStopsCountOnlyStoredMessagesAsRedelivered(t *testing.T) {
	b, _ := resumedBridge(t, "a/b in 1", true)
	message := func(id uint16, payload string, duplicate bool) *mqttclient.Delivery {
		return &mqttclient.Delivery{Message: mqttclient.Message{Topic: "a/b", Payload: []byte(payload), QoS: 1}, PacketID: id, Duplicate: duplicate}
	}
	run := func(name string, want int64, unread *mqttclient.Delivery, stored ...*mqttclient.Delivery) {
		t.Helper()
		s := newSource(b.broker, nil, builtinName)
		s.writing = t.Context()
		if err := s.takeOver(); err != nil {
			t.Fatal(err)
		}
		for _, d := range stored {
			if err := s.arrived(d, true); err != nil {
				t.Fatal(err)
			}
		}
		if unread != nil {
			s.leftUnread(unread)
		}
		err := s.handOver()
		if got := b.env.Meters.Repeated.Swap(0); err != nil || got != want || len(s.handover.Stored) > limits.MQTTInFlightMax {
			t.Errorf("%s: %d are counted, want %d; %d fingerprints, error %v", name, got, want, len(s.handover.Stored), err)
		}
	}
	run("first", 0, nil, message(1, "on", false), message(2, "on", false))
	run("idle", 0, nil)
	run("interrupted redelivery", 1, message(2, "on", true), message(1, "on", true))
	run("rest of the redelivery", 1, nil, message(2, "on", true), message(3, "on", true))
	run("reused IDs", 0, message(2, "on", false), message(1, "on", false), message(2, "on", false), message(1, "off", false))
	run("equal to acknowledged messages", 0, nil, message(2, "on", true), message(1, "on", true))
	var fresh, again []*mqttclient.Delivery
	for id := range uint16(3 * limits.MQTTInFlightMax) {
		fresh, again = append(fresh, message(id+1, "", false)), append(again, message(id+1, "", true))
	}
	run("several windows", 0, nil, fresh...)
	run("several windows again", limits.MQTTInFlightMax, nil, again...)
}
