package services_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "cairn/engine/api"
	"cairn/engine/node"
)

// MQTT is off on the node of the table. TestMQTTRoutesFollowTheACLs has it on.
var mqttAPIRows = []row{
	{ID: "getMQTT", Path: "/mqtt", Want: statuses{401, 403, 200, 200}},
	{ID: "listMQTTClients", Path: "/mqtt/clients", Want: statuses{401, 403, 501, 501}},
	{ID: "disconnectMQTTClient", Path: "/mqtt/clients?id=a", Want: forAdmins(501)},
	{ID: "acknowledgeMQTT", Path: "/mqtt/acknowledge", Want: forAdmins(501)},
	{ID: "publishMQTT", Path: "/mqtt/messages", Body: retainedMessage("a", "b"), Want: statuses{401, 501, 501, 501}},
	{ID: "listMQTTRetained", Path: "/mqtt/retained", Want: statuses{401, 501, 501, 501}},
	{ID: "tailMQTT", Path: "/mqtt/tail", Want: statuses{401, 501, 501, 501}},
}

func retainedMessage(topic, payload string) fields {
	return fields{"topic": topic, "payload": fields{"text": payload}, "retain": true}
}

// recordingCluster starts a node with MQTT, and waits until the default source has created its topic.
func recordingCluster(t *testing.T, o clusterOptions) *cluster {
	o.Configure = func(_ int, cfg *node.Config, _ *node.Deps) { cfg.MQTT.Listen = []string{"127.0.0.1:0"} }
	c := newCluster(t, o)
	awaitRecorded(c.owner())
	return c
}

// awaitRecorded waits until the topic mqtt has exactly these values.
func awaitRecorded(h client, values ...string) {
	h.c.t.Helper()
	slices.Sort(values)
	eventually(h.c.t, fmt.Sprint("the records ", values), func() bool {
		r := h.do("GET", "/topics/mqtt/records", nil)
		var page struct{ Items []v1.Record }
		var got []string
		if r.Status != 200 {
			return false
		}
		r.into(&page)
		for _, record := range page.Items {
			got = append(got, *record.Value.Text)
		}
		slices.Sort(got)
		return slices.Equal(got, values)
	})
}

func recordMessage(h client, payload string, earlier ...string) {
	h.c.t.Helper()
	eventually(h.c.t, "the MQTT server", func() bool { return h.do("GET", "/mqtt", nil).Status == 200 })
	h.do("POST", "/mqtt/messages", retainedMessage("a", payload)).want(204)
	awaitRecorded(h, append(earlier, payload)...)
}

func backupOf(h client) []byte { return h.do("POST", "/backup?unencrypted=true", nil).want(200).Body }

func TestMQTTRoutesFollowTheACLs(t *testing.T) {
	t.Parallel()
	c := recordingCluster(t, clusterOptions{Settings: authorizer, Users: true})
	admin, bob := c.as("admin"), c.as("bob")
	for _, operation := range []string{"read", "write"} {
		admin.do("POST", "/mqtt/acls", fields{"acls": []fields{{"user": "bob", "permission": "allow", "operation": operation, "filter": "users/{user}/#"}}}).want(200)
	}
	admin.do("POST", "/mqtt/acls", fields{"acls": []fields{{"user": "User:bob", "permission": "deny", "operation": "read", "filter": "#"}}}).want(400)
	admin.do("POST", "/mqtt/messages", retainedMessage("users/alice/a", "secret")).want(204)
	bob.do("POST", "/mqtt/messages", retainedMessage("users/bob/a", "20 °C")).want(204)
	for _, h := range []client{bob, c.as("viewer")} {
		h.do("POST", "/mqtt/messages", retainedMessage("users/alice/a", "forged")).want(403)
		h.do("GET", "/mqtt/tail?filter=users/alice/a", nil).want(403)
	}
	if body := string(bob.do("GET", "/mqtt/retained", nil).want(200).Body); strings.Contains(body, "alice") || !strings.Contains(body, "20 °C") {
		t.Errorf("bob's retained messages are %s", body)
	}
	tail := bob.stream("/mqtt/tail?retained=true&truncate=4")
	defer tail.close()
	admin.do("POST", "/mqtt/messages", retainedMessage("users/alice/b", "secret")).want(204)
	admin.do("POST", "/mqtt/messages", fields{"topic": "users/bob/b", "payload": fields{"text": ""}}).want(204)
	var got []string
	for e := (v1.MQTTEvent{}); len(got) < 2 && tail.next(&e); {
		for _, m := range e.Messages {
			got = append(got, fmt.Sprintf("%s %q %d", m.Topic, *m.Payload.Text, m.Size))
		}
	}
	if want := []string{`users/bob/a "20 " 6`, `users/bob/b "" 0`}; !slices.Equal(got, want) {
		t.Errorf("bob's tail has %q, want %q", got, want)
	}
	admin.do("DELETE", "/users/bob", nil).want(204)
	var last struct{ Error v1.Problem }
	for tail.next(&last) {
	}
	if last.Error.Status != 401 {
		t.Errorf("the tail of a deleted user ends with %+v", last)
	}
}

func TestDefaultMQTTSourceGivesWayToARestore(t *testing.T) {
	t.Parallel()
	original := recordingCluster(t, clusterOptions{}).owner()
	recordMessage(original, "saved")
	backup := backupOf(original)
	if r := original.do("POST", "/restore", backup); !strings.Contains(string(r.Body), "without topics") {
		t.Fatalf("a restore over older records gives %s", r.Body)
	}
	replacement := recordingCluster(t, clusterOptions{}).owner()
	recordMessage(replacement, "early")
	// The first run fails after it has replaced the topic, and the second must keep the first's copy.
	if r := replacement.do("POST", "/restore", backup[:len(backup)-1]); !strings.Contains(string(r.Body), "restore is incomplete") {
		t.Fatalf("a truncated backup gives %s", r.Body)
	}
	replacement.do("POST", "/restore", backup).want(200)
	kept := regexp.MustCompile(`mqtt-until-[0-9-]+`).Find(replacement.do("GET", "/topics", nil).want(200).Body)
	if body := string(replacement.do("GET", "/topics/"+string(kept)+"/records", nil).want(200).Body); strings.Count(body, `"early"`) != 1 {
		t.Errorf("the topic %q has %s", kept, body)
	}
	recordMessage(replacement, "later", "saved")

	skipIfShort(t)
	original.do("DELETE", "/connectors/mqtt", nil).want(204)
	another := recordingCluster(t, clusterOptions{}).owner()
	another.do("POST", "/restore", backupOf(original)).want(200)
	for _, h := range []client{original, another} {
		h.do("GET", "/connectors/mqtt", nil).want(404)
	}
}

func TestDefaultMQTTSourceLeavesAUsersTopicAlone(t *testing.T) {
	t.Parallel()
	original := newCluster(t, clusterOptions{}).owner()
	original.do("POST", "/topics", fields{"name": "mqtt"}).want(201)
	h := recordingCluster(t, clusterOptions{}).owner()
	h.do("POST", "/restore", backupOf(original)).want(200)
	reported := func() bool { return strings.Contains(string(h.do("GET", "/doctor", nil).Body), "mqtt-not-recorded") }
	eventually(t, "the finding", reported)
	h.do("GET", "/connectors/mqtt", nil).want(404)

	skipIfShort(t)
	h.do("DELETE", "/topics/mqtt", nil).want(204)
	eventually(t, "the end of the finding", func() bool { return !reported() })
	awaitRecorded(h)
	recordMessage(h, "first")
}

func TestTheQueueOfABridgeIsABacklog(t *testing.T) {
	t.Parallel()
	h := recordingCluster(t, clusterOptions{}).owner()
	bridge := v1.ConnectorSettings{Type: "mqtt-bridge", Config: map[string]string{"url": "mqtt://127.0.0.1:1", "mqtt.topics": "site/# out 1"}}
	h.do("POST", "/connectors", v1.ConnectorCreation{Name: "out", ConnectorSettings: bridge}).want(201)
	eventually(t, "the bridge has a backlog", func() bool {
		h.do("POST", "/mqtt/messages", fields{"topic": "site/a", "payload": fields{"text": "1"}, "qos": 1}).want(204)
		backlogs := fetchJSON[v1.Backlogs](h, "GET", "/connector-backlogs?name=out", nil).Items
		return len(backlogs) == 1 && backlogs[0].Records > 0
	})
	for topics, abandons := range map[string]bool{
		"site/# in 1": true, "other/# out 1": true, "site/+ out 1": true, "site/# out 0": true, `# out 1 "site/a/" ""`: true,
		"site/# out 1, other/# out 1": false, "# out 1": false, "site/# both 1": false, `site/# out 1 "" site7/`: false,
	} {
		lost := fetchJSON[v1.Backlogs](h, "POST", "/connectors/out/loss-previews", v1.ConnectorUpdate{Set: map[string]string{"mqtt.topics": topics}})
		if len(lost.Items) > 0 != abandons {
			t.Errorf("the topics %q abandon %+v", topics, lost.Items)
		}
	}
}

func TestAbandonedMQTTMessagesAreALoss(t *testing.T) {
	t.Parallel()
	for topics, want := range map[string]string{"b/# out 1": "2 records were dropped", "a/# in 1": "3 records were dropped"} {
		h := recordingCluster(t, clusterOptions{}).owner()
		publish := func(topic string) {
			h.do("POST", "/mqtt/messages", fields{"topic": topic, "payload": fields{"text": "1"}, "qos": 1}).want(204)
		}
		bridge := v1.ConnectorSettings{Type: "mqtt-bridge", Config: map[string]string{"url": "mqtt://127.0.0.1:1", "mqtt.topics": "a/# out 1, b/# out 1"}}
		h.do("POST", "/connectors", v1.ConnectorCreation{Name: "out", ConnectorSettings: bridge}).want(201)
		status := func() string { return string(h.do("GET", "/connectors/out", nil).Body) }
		eventually(t, "the bridge has subscribed, and tries to connect", func() bool { return strings.Contains(status(), "refused") })
		publish("a/1")
		publish("b/1")
		publish("a/2")
		h.do("PATCH", "/connectors/out/config", v1.ConnectorUpdate{Set: map[string]string{"mqtt.topics": topics}})
		eventually(t, want, func() bool { return strings.Contains(status(), want) })
	}
}
