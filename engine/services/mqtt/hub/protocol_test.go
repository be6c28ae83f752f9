package hub

import (
	"testing"
	"time"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
	"cairn/platform/clock"
)

func TestNothingOvertakesAnUncommittedMessage(t *testing.T) {
	r := newRig(t)
	sub, pub, other := r.join(clean("sub"), 1, "#"), r.join(clean("pub"), 0), r.join(clean("other"), 0)
	pub.publish(packet.Publish{Topic: "first", QoS: 1})
	pub.publish(packet.Publish{Topic: "second"})
	pub.publish(packet.Publish{Topic: "third", QoS: 1})
	pub.expectNothingYet()
	sub.expectNothingYet()
	other.publish(packet.Publish{Topic: "unrelated"})
	sub.expect("unrelated qos0 #0", "first qos1 #1", "second qos0 #0", "third qos1 #2")
	pub.expect("PUBACK 0001", "PUBACK 0003")
}

func TestWhatIsWritten(t *testing.T) {
	r := newRig(t, func(c *Config) { c.InitialFeeds = []state.Feed{{Name: "f", Filters: []string{"recorded"}}} })
	r.settle()
	before := len(r.log.batches)
	appends := func(want int) {
		t.Helper()
		if r.settle(); len(r.log.batches)-before != want {
			t.Fatalf("%d appends, want %d", len(r.log.batches)-before, want)
		}
	}
	w := r.join(clean("c"), 1, "#")
	w.publish(packet.Publish{Topic: "other"})
	r.pass(time.Hour)
	appends(0)
	for range 50 {
		appends(0)
		w.publish(packet.Publish{Topic: "recorded"})
		r.pass(20 * time.Millisecond)
	}
	appends(1)
	for range 3 {
		r.hub.CommitFeed("f", r.log.end)
		r.pass(time.Minute)
		appends(2)
	}
	if wake := r.hub.Flush(); wake != 0 {
		t.Errorf("an idle hub wakes at %v", wake)
	}
}

func TestWills(t *testing.T) {
	r := newRig(t)
	device := func(id string, delay uint32) *wire {
		p := persistent(id)
		p.Will, p.WillDelay, p.KeepAlive = &packet.Publish{Topic: id}, delay, 40
		return r.join(p, 0)
	}
	sub := r.join(clean("sub"), 0, "#")
	device("polite", 0).send(packet.Append(nil, packet.DISCONNECT))
	device("late", 5).hangUp()
	device("abrupt", 0).hangUp()
	sub.expect("abrupt qos0 #0")
	r.pass(5 * time.Second)
	sub.expect("late qos0 #0")

	device("returns", 0)
	device("lost", 0)
	r.crash(0)
	sub = r.join(clean("sub"), 0, "#")
	r.pass(59 * time.Second)
	device("returns", 0)
	sub.expect()
	r.pass(time.Second)
	sub.expect("lost qos0 #0")
	r.compareWithReplay()
}

// MQTT-3.1.2-8 exempts any new connection with the client ID, even one that ends the session.
func TestACleanStartCancelsADelayedWill(t *testing.T) {
	r := newRig(t)
	sub := r.join(clean("sub"), 0, "#")
	for _, id := range []string{"restarts", "lost"} {
		p := persistent(id)
		p.Will, p.WillDelay = &packet.Publish{Topic: id}, 5
		r.join(p, 0).hangUp()
	}
	r.join(clean("restarts"), 0)
	r.pass(time.Minute)
	sub.expect("lost qos0 #0")
	r.compareWithReplay()
}

func TestDowntimeCountsOnlyIfProven(t *testing.T) {
	for proven, want := range map[bool][]string{false: {"CONNACK 0100", "t qos1 #1"}, true: {"CONNACK 0100"}} {
		r := newRig(t)
		r.pass(0)
		r.join(persistent("s"), 1, "t").hangUp()
		r.publish(1, state.Message{Topic: "t", QoS: 1, Expiry: 60})
		r.now.Wall += 61_000
		r.now.Basis = &clock.Basis{Known: true}
		if !proven {
			r.now.Basis.Steps = []clock.Step{{From: clock.Always, End: r.now.Wall, By: 61_000}}
		}
		r.crash(0)
		w := r.open(persistent("s"))
		w.expect(want...)
		w.hangUp()
		r.pass(time.Hour)
		r.open(persistent("s")).expect("CONNACK 0000")
	}
}

func TestAnExpiredMessageThatWasSentIsReleased(t *testing.T) {
	r := newRig(t)
	w := r.join(persistent("s"), 2, "t")
	r.publish(1, state.Message{Topic: "t", QoS: 2, Expiry: 1})
	w.expect("t qos2 #1")
	r.crash(0)
	r.pass(time.Minute)
	r.open(persistent("s")).expect("CONNACK 0100", "PUBREL 0001")
}

func TestSharedSubscriptions(t *testing.T) {
	r := newRig(t)
	a, b := r.join(persistent("a"), 2, "$share/g/#"), r.join(clean("b"), 1, "$share/g/#")
	for _, name := range []string{"1", "2", "3"} {
		r.publish(1, state.Message{Topic: name, QoS: 2})
	}
	a.expect("1 qos1 #32768", "3 qos1 #32769")
	b.expect("2 qos1 #32768")
	b.hangUp()
	a.expect("2 qos1 #32770")
	r.hub.reclaimer.checkpoint()
	a.ack(packet.PUBACK, 32768)
	r.pass(10 * time.Second)
	r.settle()
	r.crash(0)
	r.open(persistent("a")).expect("CONNACK 0100", "2 qos1 #32768", "3 qos1 #32769")
}

// except allows all topics but one.
type except string

func (e except) MayPublish(name string) bool   { return name != string(e) }
func (e except) MaySubscribe(name string) bool { return name != string(e) }
func (e except) MayReceive(name string) bool   { return name != string(e) }

func TestRights(t *testing.T) {
	r := newRig(t, withACLs)
	r.join(as("ann", "a"), 1, "$share/g/#").hangUp()
	r.open(as("bob", "a")).expect("CONNACK 0087")
	bob := r.join(as("bob", "b"), 1, "#", "$share/g/#")
	r.publish(1, state.Message{Topic: "not-bob", QoS: 1, Retain: true, Payload: []byte("x")})
	bob.subscribe("+", 0)
	bob.subscribe("not-bob", 0)
	bob.publish(packet.Publish{Topic: "not-bob", QoS: 1})
	bob.expect("SUBACK 00010000", "SUBACK 00010087", "PUBACK 000187")
	r.open(as("ann", "a")).expect("CONNACK 0100", "not-bob qos1 #32768")
}

func TestADeniedMessageKeepsTheConnection(t *testing.T) {
	for version, want := range map[packet.Version][]string{
		packet.V311: {"PUBACK 0002", "PUBREC 0003", "PUBACK 0004"},
		packet.V5:   {"PUBACK 000287", "PUBREC 000387", "PUBACK 0004"},
	} {
		r, p := newRig(t, withACLs), as("bob", "plug")
		p.Version, p.Will = version, &packet.Publish{Topic: "not-bob"}
		watcher, plug := r.join(clean("watcher"), 0, "#"), r.join(p, 0)
		for qos := range byte(3) {
			plug.publish(packet.Publish{Topic: "not-bob", QoS: qos})
		}
		plug.publish(packet.Publish{Topic: "reading", QoS: 1})
		plug.expect(want...)
		plug.hangUp()
		watcher.expect("reading qos0 #0")
		r.crash(0)
		if version == packet.V5 {
			r.expectLosses(state.DroppedForbidden)
		} else {
			r.expectLosses(state.DroppedForbidden, state.Loss{Name: "plug: publish to not-bob", Count: 2})
		}
	}
}

func TestABridgeGetsNoEchoAndKeepsTheRetainFlag(t *testing.T) {
	r := newRig(t)
	w := r.join(packet.Connect{Version: packet.V311, ClientID: "bridge", Bridge: true}, 0, "#")
	w.publish(packet.Publish{Topic: "own"})
	r.publish(1, state.Message{Topic: "other", Retain: true})
	w.expect("other qos0 #0 retained")
}

func TestANewSubscriberGetsARetainedValueThatKeepsChanging(t *testing.T) {
	r := newRig(t)
	pub, sub := r.join(clean("pub"), 0), r.join(clean("sub"), 0)
	pub.publish(packet.Publish{Topic: "t", Retain: true, Payload: []byte("old")})
	sub.subscribe("t", 0)
	pub.publish(packet.Publish{Topic: "t", Retain: true, Payload: []byte("new")})
	sub.expect("SUBACK 00010000", "t qos0 #0")
}

// Section 3.3.4: a client that exceeds the server's Receive Maximum is disconnected with 0x93.
func TestTheServersReceiveMaximum(t *testing.T) {
	r := newRig(t)
	w := r.join(clean("c"), 0)
	for range receiveMax {
		w.publish(packet.Publish{Topic: "t", QoS: 2})
	}
	w.drain()
	w.ack(packet.PUBREL, 1)
	w.expect("PUBCOMP 0001")
	w.publish(packet.Publish{Topic: "t", QoS: 2})
	w.expect("PUBREC 0401")
	w.publish(packet.Publish{Topic: "t", QoS: 1})
	w.expect("DISCONNECT 93")
}
