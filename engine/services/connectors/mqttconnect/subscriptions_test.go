package mqttconnect

import (
	"slices"
	"testing"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/services/connectors/mqttconnect/mqttclient"
)

// The session is in the form of the first release with MQTT, and the broker has no identifiers.
func TestSubscriptionsThatAStoredSessionNeeds(t *testing.T) {
	const stored = `{"owner":"mqtt://127.0.0.1:1883 c","filters":{"p/#":1,"+/status":1}}`
	for name, c := range map[string]struct {
		merge    string
		restored []byte
		want     []string
	}{
		"upgraded": {"auto", nil, nil},
		"merged":   {"true", nil, []string{"+/#"}},
		"restored": {"auto", []byte("{}"), []string{"p/#", "+/status"}},
	} {
		t.Run(name, func(t *testing.T) {
			env := tasktest.NewEnv(t, Source(Builtin{}), map[string]string{
				urlSetting: "mqtt://127.0.0.1", clientIDSetting: "c", kafkaTopicSetting: "in",
				filtersSetting: "p/#,+/status", mergeSetting: c.merge,
			})
			put := map[string][]byte{sessionKey: []byte(stored), task.RestoredKey: c.restored}
			if err := env.State.Commit(t.Context(), task.Change{Put: put}); err != nil {
				t.Fatal(err)
			}
			b, _ := newBroker(env) // the URL is valid
			s := newSource(b, nil, "topic in")
			s.writing, s.subscriptions.writing = t.Context(), t.Context()
			if err := s.takeOver(); err != nil {
				t.Fatal(err)
			}
			client := new(mqttclient.Client)
			client.SessionPresent = true
			s.subscriptions.resume(client)
			if got := s.subscriptions.selection.Load(); !slices.Equal(got.added, c.want) || len(got.served) != 2 {
				t.Errorf("it subscribes to %q, want %q; it has the retained messages of %q", got.added, c.want, got.served)
			}
		})
	}
}
