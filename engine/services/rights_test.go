package services_test

import (
	"maps"
	"strings"
	"testing"

	"cairn/engine/api"
)

func TestADeletedUserLeavesNoRights(t *testing.T) {
	for _, allowEveryone := range []string{"false", "true"} {
		settings := maps.Clone(authorizer)
		settings["allow.everyone.if.no.acl.found"] = allowEveryone
		c := newCluster(t, clusterOptions{Settings: settings, Users: true})
		h := c.owner()
		c.allow("alice", "*", "wages")
		c.allow("alice", "*", "shared")
		c.allow("bob", "*", "shared")
		h.do("POST", "/mqtt/acls", fields{"acls": []api.MQTTACL{{User: "alice", Permission: "allow", Operation: "read", Filter: "wages/#"}}})
		list := func() string {
			return string(h.do("GET", "/acls?principal=alice", nil).want(200).Body) + string(h.do("GET", "/mqtt/acls", nil).want(200).Body)
		}
		if n := strings.Count(list(), `"allow"`); n != 3 {
			t.Fatalf("alice has %d rights: %s", n, list())
		}

		h.do("DELETE", "/users/alice", nil).want(204)
		// With allowEveryone, one ACL keeps the topic wages closed, and one keeps MQTT closed.
		denials := map[string]int{"false": 0, "true": 2}[allowEveryone]
		if got := list(); strings.Contains(got, `"allow"`) || strings.Count(got, `"deny"`) != denials {
			t.Errorf("allowEveryone=%s: %s", allowEveryone, got)
		}
		if got := h.do("GET", "/acls?principal=bob", nil).Body; !strings.Contains(string(got), "shared") {
			t.Errorf("bob has lost his ACL: %s", got)
		}
	}
}

func TestTheLastAdminStaysWithoutAPolicy(t *testing.T) {
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	h := c.owner()
	c.allow("admin", "*", "wages")
	h.do("DELETE", "/users/admin", nil).want(409)
	h.do("PATCH", "/users/admin", fields{"role": "viewer"}).want(409)
	if got := h.do("GET", "/acls?principal=admin", nil).Body; !strings.Contains(string(got), "wages") {
		t.Errorf("the refused deletion has removed an ACL: %s", got)
	}
	h.do("PATCH", "/users/bob", fields{"role": "admin"}).want(200)
	h.do("DELETE", "/users/admin", nil).want(204)
}

func TestReservedNamesAndIneffectiveACLsAreRefused(t *testing.T) {
	h := securedCluster(t).owner()
	for _, name := range []string{"super", "*", "ANONYMOUS"} {
		h.do("POST", "/users", api.UserCreation{Name: name, Password: password}).want(400)
	}
	deny := fields{"principal": "bob", "permission": "deny", "operation": "read", "resource_type": "topic", "resource_name": "a, b"}
	h.do("POST", "/acls", fields{"acls": []fields{deny}}).want(400)
}

// Neither a viewer who can log in to ZooKeeper nor one who counts as anonymous there.
func TestAViewerChangesNoZnode(t *testing.T) {
	c := newCluster(t, clusterOptions{Users: true})
	c.createUser("vera", "viewer", false)
	c.owner().createZnode("/app", "secret")
	for _, user := range []string{"viewer", "vera"} {
		c.as(user).do("DELETE", "/znodes?path=/app&recursive=true", nil).want(403)
		c.as(user).do("POST", "/znodes", fields{"path": "/other"}).want(403)
		c.as(user).getZnode("/app")
	}
}
