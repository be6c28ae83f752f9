package hub

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/services/mqtt/packet"
	"cairn/engine/services/mqtt/state"
)

func (r *rig) expectLosses(cause state.Cause, want ...state.Loss) {
	r.t.Helper()
	if got := r.hub.Status().Losses[cause]; !slices.Equal(got, want) {
		r.t.Errorf("the losses are %v, want %v", got, want)
	}
}

func (r *rig) client(id string) Client {
	r.t.Helper()
	page, _ := r.hub.Clients(ClientQuery{ID: id, WithGone: true})
	if len(page) != 1 {
		r.t.Fatalf("%s has the entries %+v", id, page)
	}
	return page[0]
}

func TestAnEvictionIsALossUntilItIsAcknowledged(t *testing.T) {
	r := newRig(t, smallLog, func(c *Config) { c.Limits.SessionMemory = 16 << 10 })
	r.join(persistent("resumed"), 1, "set").hangUp()
	r.join(persistent("resumed"), 1).hangUp()
	r.join(persistent("valve"), 1, "set").hangUp()
	r.publish(3, state.Message{Topic: "set", QoS: 1})
	for i := range 300 {
		r.join(persistent(fmt.Sprint("page-", i)), 1, "news").hangUp()
		r.publish(1, state.Message{Topic: "news", QoS: 1})
	}
	r.crash(0) // after checkpoints and trims, and without a sync
	r.open(persistent("resumed")).expect("CONNACK 0100", "set qos1 #1", "set qos1 #2", "set qos1 #3")
	if got := r.hub.Status().Losses[state.DroppedEvicted]; len(got) != 64 || got[0] != (state.Loss{Name: "valve", Count: 3}) || r.log.start == 0 {
		t.Fatalf("the log starts at %d, and the losses are %v", r.log.start, got)
	}
	r.compareWithReplay()
	r.hub.Acknowledge(func() {})
	r.settle()
	r.crash(0)
	r.expectLosses(state.DroppedEvicted)
	if tally := r.hub.Status().Tallies[state.DroppedEvicted]; tally.Count == 0 || tally.Open(r.hub.now, state.LossLifetime) != 0 {
		t.Errorf("the tally is %+v", tally)
	}
}

func TestALossAfterAWeekIsReportedAlone(t *testing.T) {
	r := newRig(t)
	r.hub.count(state.DroppedLog, 5, "old")
	r.pass(8 * 24 * time.Hour)
	r.hub.count(state.DroppedLog, 2, "new")
	r.compareWithReplay()
	r.expectLosses(state.DroppedLog, state.Loss{Name: "new", Count: 2})
}

func TestEachEndHasItsReason(t *testing.T) {
	for want, end := range map[string]func(*wire){
		"normal":             func(w *wire) { w.send(packet.Append(nil, packet.DISCONNECT)) },
		"client-error":       func(w *wire) { w.send(packet.Append(nil, packet.DISCONNECT, 0x80)) },
		"connection-lost":    (*wire).hangUp,
		"keep-alive-timeout": func(w *wire) { w.rig.hub.Close(w.conn, packet.KeepAliveTimeout) },
		"protocol-error":     func(w *wire) { w.send([]byte{0x10, 0}) },
		"closed-by-admin":    func(w *wire) { w.rig.hub.Disconnect("c", false, func(error) {}) },
		"node-lost":          func(w *wire) { w.rig.hub.Orphan(w.conn) },
	} {
		for _, p := range []packet.Connect{clean("c"), persistent("c")} {
			r := newRig(t)
			w, began := r.openFrom("10.0.0.1:5", p), r.now.Wall
			r.pass(time.Second)
			end(w)
			r.settle()
			if n := r.hub.Status().Disconnects[want]; n != 1 {
				t.Errorf("%s is counted %d times", want, n)
			}
			if !p.Clean {
				r.crash(0)
			}
			c := r.client("c")
			if c.Left.Reason.String() != want || c.Left.At != began+1000 || c.ConnectedAt != began || c.Address != "10.0.0.1:5" || c.Gone != p.Clean {
				t.Errorf("after %s, the client is %+v", want, c)
			}
			r.openFrom("10.0.0.2:5", p)
			if c = r.client("c"); !c.Connected || c.Left.Reason.String() != want || c.ConnectedAt != r.now.Wall {
				t.Errorf("after %s and a return, the client is %+v", want, c)
			}
		}
	}
}

func TestTheHistoryIsBoundedAndPaged(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Limits.SessionMemory = 64 << 10 })
	r.join(clean("failed"), 0).hangUp()
	for i := range 100 {
		r.join(clean(fmt.Sprint(i, "-script")), 0).send(packet.Append(nil, packet.DISCONNECT))
		if i%10 == 0 {
			r.join(clean(fmt.Sprint(i, "-stays")), 0)
		}
	}
	all, _ := r.hub.Clients(ClientQuery{WithGone: true})
	if h := &r.hub.history; h.bytes > h.bytesMax || len(all) != 10+h.byID.Len() || !r.client("failed").Gone {
		t.Fatalf("the history has %d bytes, and the list %d clients", h.bytes, len(all))
	}
	for limit := 1; limit < 8; limit++ {
		var paged []Client
		for q, more := (ClientQuery{WithGone: true, Limit: limit}), true; more; q.After = paged[len(paged)-1].ID {
			var page []Client
			page, more = r.hub.Clients(q)
			paged = append(paged, page...)
		}
		if !slices.EqualFunc(paged, all, func(a, b Client) bool { return a.ID == b.ID }) {
			t.Errorf("pages of %d have %d of %d clients", limit, len(paged), len(all))
		}
	}
}

func TestConflictsOfClientIDs(t *testing.T) {
	for _, c := range []struct {
		hosts, connections int
		interval           time.Duration
		want               string
	}{
		{2, 4, time.Second, ""},
		{2, 6, 2 * time.Minute, "5 [10.0.0.0 10.0.0.1] true"},
		{2, 30, 6 * time.Minute, ""},
		{1, 30, time.Second, "29 [10.0.0.0] true"},
		{1, 30, time.Minute, "29 [10.0.0.0] false"},
		{9, 9, time.Minute, "8 [10.0.0.5 10.0.0.6 10.0.0.7 10.0.0.8] false"},
	} {
		r, got := newRig(t), ""
		for i := range c.connections {
			r.pass(c.interval)
			r.openFrom(fmt.Sprintf("10.0.0.%d:%d", i%c.hosts, i), clean("relay"))
		}
		for _, found := range r.hub.Status().Conflicts {
			got += fmt.Sprint(found.Takeovers, found.Hosts, found.Certain)
		}
		if got != c.want || r.client("relay").Left.Reason != state.ReasonTakenOver {
			t.Errorf("%+v gives %q", c, got)
		}
		if r.pass(6 * time.Minute); r.hub.Status().Conflicts != nil {
			t.Errorf("%+v is still reported", c)
		}
	}
}

func TestANearLimitNamesWhoFillsIt(t *testing.T) {
	r := newRig(t, func(c *Config) {
		c.Limits.SessionMemory, c.Limits.RetainedMemory, c.Limits.QueueMemory = 64<<10, 100*state.RetainedCost("log/00"), 100*state.EntryCost
	})
	r.join(persistent("sleeper"), 1, "#").hangUp()
	w := r.join(as("camera", "c"), 0)
	for i := range 85 {
		if i == 70 && r.hub.Status().NearLimits != nil {
			t.Errorf("at 70 %%, the near limits are %v", r.hub.Status().NearLimits)
		}
		w.publish(packet.Publish{Topic: fmt.Sprintf("log/%02d", i), Payload: []byte("x"), QoS: 1, Retain: true})
	}
	for i := range 160 {
		r.join(as("web", fmt.Sprint("mqttjs_", i)), 0).hangUp()
	}
	r.hub.reclaimer.checkpoint()
	r.settle()
	r.log.start = r.hub.log.Checkpoint
	r.crash(0)
	got := fmt.Sprint(r.hub.Status().NearLimits)
	for _, want := range []string{
		`user "web" (98 %) client IDs that begin with "mqttjs" (98 %)`, `{queues 85 [the queue of "sleeper" (100 %)]}`,
		`{retained 85 [publisher "camera" (100 %) topics that begin with "log/" (100 %)]}`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

// values returns the payloads that have arrived, by topic below $SYS/broker.
func (w *wire) values() map[string]string {
	all := map[string]string{}
	for w.rig.settle(); len(w.in) > 0; w.rig.settle() {
		for data := w.take(); len(data) > 0; {
			f, size, _ := packet.Split(data)
			if p, err := packet.ParsePublish(f, w.version); f.Type == packet.PUBLISH && err == nil {
				all[strings.TrimPrefix(p.Topic, systemPrefix)] = string(p.Payload)
			}
			data = data[size:]
		}
	}
	return all
}

func TestSystemTopics(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Authorize = func(Identity) Rights { return except(systemPrefix + "heap/current") } })
	r.settle()
	end, wild, w := r.log.end, r.join(clean("wild"), 1, "#", "+/broker/uptime"), r.join(clean("dashboard"), 0)
	w.subscribe("$SYS/broker/uptime", 1)
	w.expect("SUBACK 00010001", "$SYS/broker/uptime qos0 #0 retained")
	w.subscribe("$SYS/#", 1)
	if got := w.values(); got["clients/connected"] != "2" || got["uptime"] != "0 seconds" || got["heap/current"] != "" {
		t.Errorf("the first values are %v", got)
	}
	r.publish(10, state.Message{Topic: "$other", Payload: []byte("abc")})
	r.pass(10 * time.Second)
	got := w.values()
	for name, want := range map[string]string{
		"uptime": "10 seconds", "publish/messages/received": "10", "publish/bytes/received": "30",
		"load/publish/received/1min": "9.21", "clients/connected": "", "heap/current": "",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
	wild.expect()
	w.hangUp()
	r.pass(10 * time.Second)
	if wake := r.hub.Flush(); wake != 0 || r.log.end != end || r.appending != nil {
		t.Errorf("without subscribers, the hub wakes at %v, and its log has grown by %d", wake, r.log.end-end)
	}

	r.join(persistent("stays"), 1, "$share/g/$SYS/broker/uptime")
	r.crash(0)
	w = r.join(persistent("stays"), 0)
	r.pass(10 * time.Second)
	w.expect("$SYS/broker/uptime qos0 #0")
}

func TestTheWindowFollowsTheClient(t *testing.T) {
	for name, c := range map[string]struct {
		eachMessage, eachWindow time.Duration
		want                    int
	}{
		"fast":        {0, 0, 1024},
		"slow":        {50 * time.Millisecond, 0, windowMin},
		"long link":   {time.Millisecond / 2, 700 * time.Millisecond, 1024},
		"batch acker": {0, 10 * time.Second, 1024},
	} {
		r := newRig(t)
		w, id := r.join(packet.Connect{Version: packet.V311, ClientID: "c"}, 1, "t"), uint16(0)
		r.publish(2000, state.Message{Topic: "t", QoS: 1})
		inFlight := len(w.drain())
		if inFlight != windowInitial {
			t.Fatalf("%d messages are sent at first", inFlight)
		}
		for range 4 {
			r.pass(c.eachWindow)
			for range inFlight {
				id++
				r.pass(c.eachMessage)
				w.ack(packet.PUBACK, id)
			}
			inFlight = len(w.drain())
		}
		if inFlight != c.want {
			t.Errorf("%s: %d messages are in flight, want %d", name, inFlight, c.want)
		}
	}
}
