package services_test

import (
	"encoding/json"
	"strings"
	"testing"

	v1 "cairn/engine/api"
)

const mosquittoHash = "$7$101$k+KkrlOZivGpgE3F$l19L5N9lLd500FJ5yGCKOskAXoJ0+/dfX6UZBrtKSS1chL0i5hwss27azyTx2ODVPd1Hs4eOnEYsA84+vQtxtA=="

func TestImportedStateSurvivesARestoreAndReplacesNothing(t *testing.T) {
	t.Parallel()
	source := recordingCluster(t, clusterOptions{}).owner()
	recordMessage(source, "published")
	user := func(name string) v1.MQTTImportUsers {
		return v1.MQTTImportUsers{Users: []v1.MQTTImportUser{{Name: name, Hash: mosquittoHash}}}
	}
	source.do("POST", "/users", fields{"name": "ann", "password": "long enough"}).want(201)
	source.do("POST", "/mqtt/import/users", user("ann")).want(409)
	source.do("POST", "/mqtt/import/users", user("ANONYMOUS")).want(400)
	for range 2 {
		source.do("POST", "/mqtt/import/users", user("pump")).want(204)
	}
	source.do("PATCH", "/users/pump", fields{"role": "admin"}).want(409)
	source.do("POST", "/users/pump/certificates", nil).want(409)
	pattern := v1.MQTTACL{User: "*", Permission: "allow", Operation: "read", Filter: "x-{client}", Mosquitto: "pattern"}
	source.do("POST", "/mqtt/acls", v1.NewMQTTACLs{ACLs: []v1.MQTTACL{pattern}}).want(200)
	store := func(topic, text string) {
		m := v1.MQTTImportMessage{Topic: topic, Payload: v1.Bytes{Text: &text}, UserProperties: []v1.MQTTUserProperty{{Key: "k", Value: "v"}}}
		source.do("POST", "/mqtt/import/retained", v1.MQTTImportMessages{Messages: []v1.MQTTImportMessage{m}}).want(204)
	}
	for _, m := range [][2]string{{"a", "imported"}, {"a", ""}, {"b", "old"}, {"b", "new"}, {"c", "old"}, {"c", ""}} {
		store(m[0], m[1])
	}

	target := newCluster(t, clusterOptions{}).owner()
	target.do("POST", "/restore", backupOf(source)).want(200)
	var page v1.MQTTImportMessages
	json.Unmarshal(target.do("GET", "/mqtt/import/retained", nil).want(200).Body, &page)
	const want = `[{"topic":"a","payload":{"text":"published"},"qos":1},` +
		`{"topic":"b","payload":{"text":"new"},"qos":0,"user_properties":[{"key":"k","value":"v"}],"imported":true}]`
	if got, _ := json.Marshal(page.Messages); string(got) != want {
		t.Errorf("the retained messages are %s", got)
	}
	users := fetchJSON[v1.MQTTImportTarget](target, "GET", "/mqtt/import", nil).Users
	if len(users) != 2 || users[0].Imported != "" || users[1].Imported == "" || !strings.HasPrefix(mosquittoHash, users[1].Imported+"$") {
		t.Errorf("the users are %v", users)
	}
	if acls := fetchJSON[v1.MQTTACLs](target, "GET", "/mqtt/acls", nil).ACLs; len(acls) != 1 || acls[0] != pattern {
		t.Errorf("the ACLs are %v", acls)
	}
}
