package mqttconnect

import (
	"context"
	"strings"
	"testing"
	"time"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// resumedBridge returns a bridge that has resumed a session with a subscription to a/b, and has not
// subscribed to its other topics yet.
func resumedBridge(t *testing.T, topics string, identifiers bool) (*bridge, *bridgeConn) {
	t.Helper()
	const stored = `{"owner":"mqtt://127.0.0.1:1883 c","filters":{"a/b":1}}`
	env := tasktest.NewEnv(t, Bridge(Builtin{}), map[string]string{urlSetting: "mqtt://127.0.0.1", clientIDSetting: "c", filtersSetting: topics})
	if err := env.State.Commit(t.Context(), task.Change{Put: map[string][]byte{sessionKey: []byte(stored)}}); err != nil {
		t.Fatal(err)
	}
	remote, _ := newBroker(env) // the URL is valid
	b := &bridge{broker: remote, topics: topicsOf(env.Config), source: newSource(remote, nil, builtinName)}
	b.link.init(b)
	b.importer = newImporter(b, nil)
	c := &bridgeConn{Client: new(mqttclient.Client)}
	c.SessionPresent, c.NoLocal, c.Identifiers = true, true, identifiers
	c.subscribing.Store(true)
	b.source.copies.reconnect()
	b.source.subscriptions.resume(c.Client)
	return b, c
}

func retainedMessage(topic, payload string) *mqttclient.Message {
	return &mqttclient.Message{Topic: topic, Payload: []byte(payload), Retain: true}
}

func TestBridgeKeepsLiveRetainedMessages(t *testing.T) {
	for _, filter := range []string{"a/#", "a/+"} {
		for _, identifiers := range []bool{false, true} {
			b, _ := resumedBridge(t, filter+" in 1, +/c in 1", identifiers)
			for _, topic := range []string{"a/b", "a/c"} {
				for i, payload := range []string{"on", "off", "on", "on"} {
					d := &mqttclient.Delivery{Message: *retainedMessage(topic, payload)}
					if identifiers {
						d.Subscription = identifierOf(filter)
					}
					if b.source.copies.classify(b.source.subscriptions.selection.Load(), d) == skip {
						t.Errorf("filter %s, identifiers %t: message %d on %s is skipped", filter, identifiers, i, topic)
					}
				}
			}
		}
	}
}

func TestBridgeExpectsOnlyTheCurrentRetainedMessage(t *testing.T) {
	for _, c := range []struct{ topic, sent, received, want string }{
		{"new", "on", "on on", "on"},
		{"new", "on off", "off on", "on"},
		{"new", "on", "off on", "off on"},
		{"a/b", "on", "on", "on"}, // an existing subscription returns nothing
	} {
		b, conn := resumedBridge(t, "a/b both 1, new both 1", true)
		for payload := range strings.FieldsSeq(c.sent) {
			b.link.expectEcho(conn, retainedMessage(c.topic, payload))
		}
		var got []string
		for payload := range strings.FieldsSeq(c.received) {
			if !b.importer.isEcho(retainedMessage(c.topic, payload)) {
				got = append(got, payload)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: the bridge delivers %q", c, got)
		}
	}
}

// discardingDestination accepts every message.
type discardingDestination struct{}

func (discardingDestination) wants(*mqttclient.Delivery) bool { return true }

func (discardingDestination) put(context.Context, *mqttclient.Delivery, func(error)) error {
	return nil
}

func TestBridgeCountsRetainedMessagesOfAWidenedFilter(t *testing.T) {
	for topics, want := range map[string]int64{"a/# in 1": 1, "a/b in 1, a/c in 1": 0} {
		b, _ := resumedBridge(t, topics, true)
		s := b.source
		s.destination, s.writing, s.resumed = discardingDestination{}, t.Context(), time.Now()
		for _, payload := range []string{"on", "off"} {
			for _, topic := range []string{"a/b", "a/c"} {
				s.store(&mqttclient.Delivery{Message: *retainedMessage(topic, payload), Subscription: identifierOf("a/#")})
			}
		}
		if got := tasktest.Incidents(b.env); got[task.CodeDeliveryRepeated].Records != want {
			t.Errorf("topics %q: the incidents are %v, want %d repeated", topics, got, want)
		}
	}
}
