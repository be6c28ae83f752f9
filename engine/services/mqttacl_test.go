package services_test

import (
	"slices"
	"testing"

	v1 "cairn/engine/api"
)

func allowMQTT(user string, filters ...string) (body v1.NewMQTTACLs) {
	for _, filter := range filters {
		body.ACLs = append(body.ACLs, v1.MQTTACL{User: user, Permission: "allow", Operation: "read", Filter: filter})
	}
	return body
}

var mqttACLRows = []row{
	{ID: "createMQTTACLs", Path: "/mqtt/acls", Body: allowMQTT("carol", "a/#"), Want: forAdmins(200)},
	{ID: "listMQTTACLs", Path: "/mqtt/acls", Want: statuses{401, 403, 200, 200}},
	{ID: "deleteMQTTACLsByFilters", Path: "/mqtt/acls/deletion", Body: fields{"user": "carol", "operations": []string{"read"}, "filters": []string{"b"}}, Want: forAdmins(200)},
	{ID: "deleteMQTTACLs", Path: "/mqtt/acls?user=carol", Want: forAdmins(200)},
}

func TestMQTTACLsAreValidatedAndRestored(t *testing.T) {
	t.Parallel()
	enforcing := newCluster(t, clusterOptions{Settings: authorizer})
	source, target := enforcing.owner(), newCluster(t, clusterOptions{}).owner()
	returns := func(h client, method, query string, body any, filters ...string) {
		t.Helper()
		if got := fetchJSON[v1.MQTTACLs](h, method, "/mqtt/acls"+query, body).ACLs; !slices.Equal(got, allowMQTT("*", filters...).ACLs) {
			t.Fatalf("%s returns %v, want %q", method, got, filters)
		}
	}
	for _, invalid := range []string{"", "a/#/b", "a+", "{clientid}", "a/%u", "$share/g/a", "a\n"} {
		source.do("POST", "/mqtt/acls", allowMQTT("*", "valid", invalid)).want(400)
	}
	enforcing.anonymous().do("POST", "/mqtt/acls", allowMQTT("*", "#")).want(403)
	returns(source, "POST", "", allowMQTT("*", "b", "a/+", "b"), "a/+", "b")
	returns(source, "POST", "", allowMQTT("*", "b", "c/{user}"), "c/{user}")
	source.do("DELETE", "/mqtt/acls", nil).want(400)
	returns(source, "DELETE", "?user=*&filter=a/%2B", nil, "a/+")

	returns(target, "POST", "", allowMQTT("*", "#"), "#")
	target.do("POST", "/restore", source.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	returns(target, "GET", "", nil, "b", "c/{user}")
}
