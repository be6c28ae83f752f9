package hub

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

func withWill(p packet.Connect, name, payload string, retain bool) packet.Connect {
	p.Will = &packet.Publish{Topic: name, Payload: []byte(payload), Retain: retain}
	return p
}

// expectWills lets all wills become due, and compares their number.
func (r *rig) expectWills(want int) {
	r.t.Helper()
	watcher := r.join(clean("watcher"), packet.RetainedNever, "#")
	r.pass(time.Minute)
	if got := watcher.drain(); len(got) != want || r.hub.orphans.byTopic != nil {
		r.t.Errorf("the wills are %q, want %d; %d topics still wait", got, want, len(r.hub.orphans.byTopic))
	}
	r.compareWithReplay()
}

func TestAnOutdatedWillIsDiscarded(t *testing.T) {
	returns := map[string]func(r *rig, retain bool){
		"a new ID": func(r *rig, retain bool) { r.join(withWill(clean("new"), "state", "off", retain), 0) },
		"a message": func(r *rig, retain bool) {
			r.join(clean("new"), 0).publish(packet.Publish{Topic: "state", Payload: []byte("on"), Retain: retain})
		},
	}
	for name, comeBack := range returns {
		for variant := range 8 {
			t.Run(fmt.Sprint(name, variant), func(t *testing.T) {
				r, old, retain := newRig(t), clean("old"), variant&1 != 0
				if variant&2 != 0 {
					old = persistent("old")
				}
				r.join(withWill(old, "state", "off", retain), 0)
				r.join(withWill(clean("gone"), "other", "off", retain), 0)
				r.crash(0)
				comeBack(r, retain)
				if variant&4 != 0 { // the next hub must know it too
					r.wires[0].send(packet.Append(nil, packet.DISCONNECT))
					r.settle()
					r.crash(0)
				}
				r.expectWills(1)
			})
		}
	}
}

func TestAClientMayReturnBeforeItsNodeIsKnownToBeLost(t *testing.T) {
	r := newRig(t)
	var lost []*wire
	for _, name := range []string{"connects", "publishes", "gone"} {
		w := r.join(withWill(clean(name), name, "off", true), 0)
		w.publish(packet.Publish{Topic: name, Payload: []byte("on"), Retain: true})
		lost = append(lost, w)
	}
	r.join(withWill(clean("new"), "connects", "off", true), 0).publish(packet.Publish{Topic: "publishes", Payload: []byte("on"), Retain: true})
	for _, w := range lost {
		r.hub.Orphan(w.conn)
	}
	r.expectWills(1)
}

func TestDevicesThatShareATopicKeepTheirWills(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"same-id", "new-id", "gone", "gone too"} {
		r.join(withWill(clean(name), "events", name[:3], false), 0)
	}
	r.crash(0)
	r.join(withWill(clean("same-id"), "events", "sam", false), 0).publish(packet.Publish{Topic: "events"})
	r.join(withWill(clean("generated"), "events", "new", false), 0)
	r.expectWills(2)
}

func TestOtherClientsDoNotKeepALostDeviceOnline(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"returns", "gone"} {
		r.join(withWill(clean(name), "state", name, true), 0)
	}
	r.crash(0)
	r.join(withWill(clean("returns"), "state", "returns", true), 0).publish(packet.Publish{Topic: "state", Payload: []byte("not retained")})
	r.expectWills(1)
}

func TestADeniedWillOutdatesNone(t *testing.T) {
	r := newRig(t, withACLs)
	r.join(withWill(as("ann", "a"), "not-bob", "off", true), 0)
	r.crash(0)
	r.join(withWill(as("bob", "b"), "not-bob", "off", true), 0).publish(packet.Publish{Topic: "not-bob"})
	r.expectWills(1)
}

func TestAnEvictionPublishesNoOutdatedWill(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Limits.SessionMemory = 16 << 10 })
	r.join(withWill(persistent("old"), "state", "off", true), 0)
	r.crash(0)
	r.publish(1, state.Message{Topic: "state", Payload: []byte("on"), Retain: true})
	watcher := r.join(clean("watcher"), packet.RetainedNever, "#")
	for i := 0; r.hub.state.Session("old") != nil; i++ {
		r.join(persistent(fmt.Sprint(i)), 0).hangUp()
	}
	watcher.expect()
}
