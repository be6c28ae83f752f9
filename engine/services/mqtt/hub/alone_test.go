package hub

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

// newLoneRig has taken over from a node to which the client "valve" was connected.
func newLoneRig(t *testing.T) (r *rig, end int64) {
	r = newRig(t)
	r.publish(1, state.Message{Topic: "settings", QoS: 1, Retain: true, Payload: []byte("x")})
	r.join(persistent("valve"), 1, "orders")
	r.join(persistent("absent"), 1, "queued").hangUp()
	w := r.join(persistent("panel"), 1, "settings")
	w.ack(packet.PUBACK, 1)
	r.publish(1, state.Message{Topic: "queued", QoS: 1})
	r.compareWithReplay()
	r.cfg.Alone = true
	r.crash(0)
	return r, r.log.end
}

func withAnyWill(p packet.Connect) packet.Connect {
	p.Will = &packet.Publish{Topic: "gone", QoS: 1}
	return p
}

func TestReconnectionsDoNotMakeALoneNodeIndispensable(t *testing.T) {
	r, end := newLoneRig(t)
	for range 3 { // each takes the previous connections over
		valve := r.open(withAnyWill(persistent("valve")))
		valve.subscribe("orders", 1)
		valve.expect("CONNACK 0100", "SUBACK 00010001")
		sensor := r.join(withAnyWill(clean("sensor")), 1, "live")
		sensor.publish(packet.Publish{Topic: "live"})
		sensor.expect("live qos0 #0")
		sensor.send(packet.Append(nil, packet.DISCONNECT))
		panel := r.join(persistent("panel"), 1, "settings")
		panel.ack(packet.PUBACK, state.PacketID(panel.conn.session.Head))
		r.pass(10 * time.Minute)
	}
	stopped := false
	r.hub.Sync(func() { stopped = true })
	if r.settle(); !stopped || r.log.end != end {
		t.Fatalf("%d records are appended; stopped: %v", r.log.end-end, stopped)
	}
	r.hub.SetAlone(false)
	if r.settle(); r.log.end == end {
		t.Error("the records are not appended once the other node is back")
	}
	r.compareWithReplay()
}

func TestALoneNodeCommitsMessagesAndSubscriptions(t *testing.T) {
	longer := persistent("valve")
	longer.SessionExpiry++
	for name, act := range map[string]func(*rig){
		"a message":          func(r *rig) { r.join(clean("c"), 0).publish(packet.Publish{Topic: "t", QoS: 1}) },
		"a new subscription": func(r *rig) { r.join(persistent("valve"), 1, "other") },
		"another QoS":        func(r *rig) { r.join(persistent("valve"), 2, "orders") },
		"a clean start":      func(r *rig) { r.open(clean("valve")) },
		"another expiry":     func(r *rig) { r.open(longer) },
		"a queued message":   func(r *rig) { r.open(persistent("absent")) },
		"many reconnections": func(r *rig) {
			r.hub.cfg.Limits.SessionMemory = 64 << 10
			for i := range 1000 {
				r.open(withAnyWill(clean(fmt.Sprint(i)))).send(packet.Append(nil, packet.DISCONNECT))
			}
		},
	} {
		r, end := newLoneRig(t)
		act(r)
		if r.settle(); r.log.end == end {
			t.Errorf("%s is not committed", name)
		}
	}
}

func TestADeferredReconnectionDoesNotLetTheStoredSessionExpire(t *testing.T) {
	r := newRig(t)
	r.join(persistent("valve"), 1, "orders").hangUp()
	r.settle()
	r.hub.SetAlone(true)
	end := r.log.end
	r.open(persistent("valve")).expect("CONNACK 0100")
	if r.log.end != end {
		t.Error("the reconnection is committed at once")
	}
	r.pass(r.hub.Flush() - r.now.Mono)
	r.settle()
	r.pass(time.Hour)
	r.crash(0)
	r.open(persistent("valve")).expect("CONNACK 0100")
}

// The other node's connector commits its position while that node shuts down.
func TestAWaitingRecordIsDeferredOnceTheNodeIsAlone(t *testing.T) {
	for _, alone := range []bool{false, true} {
		r := newRig(t)
		r.hub.OpenFeed("source", []string{"#"}, func(state.Feed, error) {})
		r.publish(1, state.Message{Topic: "t", QoS: 1})
		r.pass(time.Minute)
		r.settle()
		end := r.log.end
		if err := r.hub.CommitFeed("source", end); err != nil {
			t.Fatal(err)
		}
		r.settle()
		r.hub.SetAlone(alone)
		r.pass(time.Minute)
		r.settle()
		if appended := r.log.end > end; appended == alone {
			t.Errorf("alone: %v, appended: %v", alone, appended)
		}
	}
}
