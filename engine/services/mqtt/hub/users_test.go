package hub

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

func withACLs(c *Config) {
	c.Authorize = func(who Identity) Rights { return except("not-" + who.User) }
}

func as(user, id string) packet.Connect {
	p := persistent(id)
	p.User = user
	return p
}

func TestForbiddenMessagesDisplaceNothing(t *testing.T) {
	r := newRig(t, withACLs, func(c *Config) { c.Limits.QueueMemory = 10 * state.EntryCost })
	r.join(as("bob", "own"), 1, "#").hangUp()
	r.join(as("bob", "member"), 1, "$share/g/#").hangUp()
	slow := r.join(as("bob", "slow"), 0, "#")
	r.publish(2, state.Message{Topic: "a", QoS: 1, Retain: true, Payload: make([]byte, creditMax*5/4)})
	r.publish(200, state.Message{Topic: "not-bob", QoS: 1, Retain: true, Payload: make([]byte, 10_000)})
	slow.expect("a qos0 #0", "a qos0 #0")
	r.join(as("ann", "ann"), 1, "not-bob").hangUp()
	r.publish(1, state.Message{Topic: "not-bob", QoS: 1})
	r.join(as("bob", "late"), 1, "#").hangUp()
	for reason, n := range r.hub.Status().Dropped {
		if n > 0 {
			t.Errorf("%d messages count as dropped: %s", n, reason)
		}
	}
	r.compareWithReplay()
	r.cfg.Authorize = nil // a replay must not depend on rights
	r.crash(0)
	r.open(as("bob", "own")).expect("CONNACK 0100", "a qos1 #1", "a qos1 #2")
	r.open(as("bob", "member")).expect("CONNACK 0100", "a qos1 #32768", "a qos1 #32769")
	r.open(as("bob", "late")).expect("CONNACK 0100", "a qos1 #1 dup retained")
	r.open(as("ann", "ann")).expect("CONNACK 0100", "not-bob qos1 #1 dup retained", "not-bob qos1 #2")
}

var loopbackClient, networkClient = Identity{Address: "127.0.0.1:1"}, Identity{Address: "192.0.2.7:1", NetworkRule: true}

// withNetworkRule keeps the topic "local" from the clients under the network rule.
func withNetworkRule(c *Config) {
	c.Authorize = func(who Identity) Rights {
		if who.NetworkRule {
			return except("local")
		}
		return allRights{}
	}
}

func TestAnAbsentSessionStaysUnderItsRule(t *testing.T) {
	r := newRig(t, withNetworkRule)
	leave := func(who Identity, p packet.Connect, filter string) {
		w := r.openAs(who, p)
		w.subscribe(filter, 1)
		w.drain()
		w.hangUp()
	}
	leave(networkClient, as("bob", "far"), "#")
	leave(loopbackClient, as("bob", "near"), "#")
	leave(networkClient, as("ann", "sensor"), "#")
	leave(loopbackClient, as("cat", "member"), "$share/g/#")
	leave(loopbackClient, as("", "program"), "#")
	r.settle()
	r.crash(0)
	far := r.openAs(networkClient, as("cat", "other member"))
	far.subscribe("$share/g/#", 1)
	far.drain()
	r.publish(1, state.Message{Topic: "local", QoS: 1})
	r.compareWithReplay()
	if queued := len(r.hub.state.Session("sensor").Entries); queued > 0 {
		t.Errorf("the sensor has %d forbidden messages in its queue", queued)
	}
	far.expect()
	r.openAs(networkClient, as("bob", "far")).expect("CONNACK 0100")
	r.openAs(networkClient, as("bob", "program")).expect("CONNACK 0087")
	r.openAs(loopbackClient, as("bob", "near")).expect("CONNACK 0100", "local qos1 #1")
	r.openAs(loopbackClient, as("", "program")).expect("CONNACK 0100", "local qos1 #1")
	r.openAs(loopbackClient, as("cat", "member")).expect("CONNACK 0100", "local qos1 #32768")
}

func TestAWillStaysUnderItsRuleAfterAFailover(t *testing.T) {
	r := newRig(t, withNetworkRule)
	for id, who := range map[string]Identity{"near": loopbackClient, "far": networkClient} {
		p := as("bob", id)
		p.Will = &packet.Publish{Topic: "local"}
		r.openAs(who, p).drain()
	}
	r.crash(0)
	watcher := r.join(clean("watcher"), 0, "local")
	r.pass(time.Minute)
	watcher.expect("local qos0 #0")
}

func TestSessionsEndWithTheirUser(t *testing.T) {
	r := newRig(t)
	r.users = map[string]int64{"deleted": 1, "recreated": 2, "stays": 3}
	for user := range r.users {
		p := as(user, user)
		p.Will = &packet.Publish{Topic: "will"}
		r.join(p, 1, "t")
	}
	r.publish(1, state.Message{Topic: "t", QoS: 1})
	r.crash(0)
	watcher := r.join(clean("watcher"), 0, "will")
	r.hub.ReviewUsers(1)
	r.users = map[string]int64{"recreated": 4, "stays": 3}
	r.open(as("recreated", "recreated")).expect("CONNACK 0000")
	r.hub.ReviewUsers(2)
	r.expectCount(state.DroppedSession, 2)
	watcher.expect()
	r.open(as("stays", "stays")).expect("CONNACK 0100", "t qos1 #1 dup")
	r.compareWithReplay()
}

func TestOneUserCannotDisplaceTheOthers(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Limits.SessionMemory = 32 << 10 })
	r.join(as("", "boiler"), 1, "t").hangUp()
	r.join(as("ann", "boiler"), 1).hangUp()
	w := r.join(as("bob", "valve"), 0)
	w.publish(packet.Publish{Topic: "short", Alias: 1})
	w.publish(packet.Publish{Topic: strings.Repeat("x", 31_000), Alias: 2})
	w.expect("DISCONNECT 95")
	r.open(as("ann", "valve")).expect("CONNACK 0000") // bob's session held nothing
	for i := range 200 {
		if w = r.join(as("bob", fmt.Sprint(i)), 0); i < 100 {
			w.hangUp()
		}
	}
	r.open(as("bob", "one more")).expect("CONNACK 0097")
	if s := r.hub.state; s.Session("boiler") == nil || len(s.UserMemory) != 2 || s.UserMemory["ann"]+s.UserMemory["bob"] != s.Usage.SessionMemory {
		t.Errorf("the users have %v of %d bytes", s.UserMemory, s.Usage.SessionMemory)
	}
}

func TestAMessageForAnAbsentMemberDoesNotBlockItsGroup(t *testing.T) {
	r := newRig(t, withACLs)
	r.join(as("ann", "a"), 1, "$share/g/#").hangUp()
	bob := r.join(as("bob", "b"), 1, "$share/g/#")
	r.publish(1, state.Message{Topic: "not-bob", QoS: 1})
	r.publish(1, state.Message{Topic: "t", QoS: 1})
	bob.expect("t qos1 #32768")
	r.open(as("ann", "a")).expect("CONNACK 0100", "not-bob qos1 #32768")
}

func TestAGroupsBacklogIsShownAndItsLossCounted(t *testing.T) {
	for _, leave := range []func(*wire){
		(*wire).hangUp, func(w *wire) { w.rig.open(clean("c")) }, func(w *wire) { w.conn.unsubscribe("$share/g/t") },
	} {
		r := newRig(t)
		w := r.join(clean("c"), 1, "$share/g/t")
		r.publish(3, state.Message{Topic: "t", QoS: 1})
		if page, _ := r.hub.Clients(ClientQuery{}); page[0].Queued != 3 {
			t.Errorf("the client is %+v", page[0])
		}
		leave(w)
		r.expectCount(state.DroppedSession, 3)
	}
}
