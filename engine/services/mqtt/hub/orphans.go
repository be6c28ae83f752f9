package hub

import (
	"bytes"
	"slices"

	"cairn/engine/services/mqtt/state"
)

// orphans has the wills of the clients whose node or hub was lost. Such a will waits for its client,
// which may return under another client ID. So it is discarded once it is outdated:
//
//   - A retained will is a state. A newer retained message on its topic outdates it, and so does a
//     newer connection with a will on that topic, unless that is a known client with another payload.
//   - Another will is an event, and several devices may report theirs on one topic. A newer message
//     outdates it only if no other client has used the topic for a will. A new client ID with the same
//     topic and payload replaces one such will.
type orphans struct {
	hub     *Hub
	byTopic map[willKey]*willList
	// unreviewed means that the open connections have not been compared with the latest orphans.
	unreviewed bool
}

type willKey struct {
	topic  string
	retain bool
}

type willList struct {
	wills  []orphanWill // some may no longer wait
	shared bool
}

type orphanWill struct {
	session         *state.Session
	record, payload []byte
	// lastInput is the log's end when the client was last known to be connected.
	lastInput int64
}

func (w orphanWill) waits() bool {
	x := w.session
	return !x.Present && x.Orphaned && bytes.Equal(x.Will, w.record)
}

// add starts the absence of a session whose node or hub is lost.
func (o *orphans) add(x *state.Session, lastInput int64) {
	o.hub.depart(x, orphaned)
	var will state.Message
	if !will.Decode(x.Will) {
		return
	}
	// The client may have returned before the hub has noticed the loss of its node.
	if v, ok := o.hub.state.Retained.Get(will.Topic); ok && will.Retain && v.ID >= lastInput {
		o.discard(x)
		return
	}
	if o.byTopic == nil {
		o.byTopic = map[willKey]*willList{}
	}
	key := willKey{will.Topic, will.Retain}
	if o.byTopic[key] == nil {
		o.byTopic[key] = &willList{}
	}
	list := o.byTopic[key]
	list.shared = list.shared || (len(list.wills) > 0 && list.wills[0].session.ID != x.ID)
	list.wills, o.unreviewed = append(list.wills, orphanWill{x, x.Will, will.Payload, lastInput}), true
}

// review runs once for all the clients of a lost node.
func (o *orphans) review() {
	if !o.unreviewed {
		return
	}
	o.unreviewed = false
	var open []*Conn
	for _, x := range o.hub.state.Sessions.From("") {
		if c := connOf(x); c != nil && len(x.Will) > 0 {
			open = append(open, c)
		}
	}
	var will state.Message
	for _, c := range open {
		if will.Decode(c.session.Will) && mayPublish(c.rights, will.Topic) {
			o.noteConnection(c, will.Topic, will.Payload)
		}
	}
}

// noteConnection takes a connection's will, which it may publish.
func (o *orphans) noteConnection(c *Conn, name string, payload []byte) {
	older := func(w orphanWill) bool { return w.lastInput <= c.opened && w.session.ID != c.who.ClientID && w.waits() }
	if states := o.byTopic[willKey{name, true}]; states != nil {
		for _, w := range states.wills {
			if other := c.returned && !bytes.Equal(w.payload, payload); !other && older(w) {
				o.discard(w.session)
			}
		}
	}
	events := o.byTopic[willKey{name, false}]
	if events == nil {
		return
	}
	if c.opened < events.wills[len(events.wills)-1].lastInput { // both were connected at the same time
		events.shared = true
	}
	if c.returned {
		return
	}
	if i := slices.IndexFunc(events.wills, func(w orphanWill) bool { return bytes.Equal(w.payload, payload) && older(w) }); i >= 0 {
		o.discard(events.wills[i].session)
	}
}

// noteMessage precedes the publication of a message that is not a will.
func (o *orphans) noteMessage(name string, retained bool) {
	for _, key := range []willKey{{name, true}, {name, false}} {
		list := o.byTopic[key]
		if list == nil || (list.shared && !key.retain) || (key.retain && !retained) {
			continue
		}
		for _, w := range list.wills {
			if w.waits() {
				o.discard(w.session)
			}
		}
		delete(o.byTopic, key)
	}
}

func (o *orphans) discard(x *state.Session) {
	if x.Expiry == 0 {
		o.hub.endSession(x)
	} else {
		o.hub.recordAbsence(x, state.Absence{Since: x.Since, EndAt: x.EndAt})
	}
}

// prune forgets the wills that no longer wait.
func (o *orphans) prune() {
	for key, list := range o.byTopic {
		list.wills = slices.DeleteFunc(list.wills, func(w orphanWill) bool { return !w.waits() })
		if len(list.wills) == 0 {
			delete(o.byTopic, key)
		}
	}
	if len(o.byTopic) == 0 {
		o.byTopic = nil
	}
}
