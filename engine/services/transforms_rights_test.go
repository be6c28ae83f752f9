package services_test

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/node"
	"cairn/engine/servicekit/route"
)

func TestTransformHasItsCreatorsRights(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	alice, admin, acls := c.as("alice"), c.as("admin"), kadm.NewClient(c.kafka())
	c.newTopic("in", 1)
	c.newTopic("secret", 1)
	create := fields{"name": "t", "from": "in", "to": "out", "jq": ".n"}
	for _, topic := range []string{"in", "out", "out.dead-letters"} {
		wantMessage(t, alice.do("POST", "/transforms", create), 403, "forbidden", "topic "+topic)
		c.allow("alice", "*", topic)
	}
	alice.do("POST", "/transforms", create).want(201)
	c.feed("in", `{"n":1}`)
	c.wantCommitted("out", "1")
	for _, change := range []fields{
		{"from": "secret"}, {"to": "secret"}, {"dead_letters": "secret"},
		{"steps": "[[step]]\ntype='jq'\ntopic='\"secret\"'\ntopics=['secret']"},
		{"steps": "[[step]]\ntype='inference'\nurl='http://server.invalid/v2/models/m/infer'\nfields=['n']"},
	} {
		alice.do("PATCH", "/transforms/t", change).wantError(403, "forbidden")
		admin.do("PATCH", "/transforms/t", change).wantError(403, "forbidden")
		if change["from"] != nil || strings.Contains(fmt.Sprint(change), "inference") {
			change["name"] = "t"
			alice.do("POST", "/transform-previews", change).want(403)
		}
	}
	alice.do("PATCH", "/connectors/t/config", fields{"unset": []string{"creator.user"}}).want(403)

	// A new password does not stop it, but a Deny ACL does, until that is deleted.
	c.owner().do("PATCH", "/users/alice", fields{"password": password}).want(200)
	c.feed("in", `{"n":2}`)
	admin.awaitTransform("t", drained)
	deny := kadm.NewACLs().Deny("User:alice").DenyHosts("*").Topics("out").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternLiteral)
	must(acls.CreateACLs(t.Context(), deny))(t)
	end := c.endOffset("out")
	c.feed("in", `{"n":3}`)
	admin.awaitTransform("t", failedWith("write topic out"))
	if got := c.endOffset("out"); got > end+1 { // the marker of the last commit may have been on its way
		t.Errorf("the output has grown from %d to %d", end, got)
	}
	must(acls.DeleteACLs(t.Context(), deny))(t)
	alice.do("POST", "/transforms/t/resume", nil).want(204)
	c.wantCommitted("out", "1", "2", "3")
	admin.awaitTransform("t", drained) // the marker of the state may follow that of the output

	// A later user of the same name has the ACLs, but not the transform.
	c.owner().do("DELETE", "/users/alice", nil).want(204)
	admin.awaitTransform("t", failedWith("no longer exists"))
	c.createUser("alice", "", false)
	alice.do("PATCH", "/transforms/t", fields{"take_over": true}).wantError(404, "transform_not_found")
	c.feed("in", `{"n":4}`)
	admin.do("POST", "/transforms/t/resume", nil).want(204)
	if s := admin.awaitTransform("t", failedWith("no longer exists")); s.Progress.Written != 3 {
		t.Errorf("the progress is %+v", s.Progress)
	}
	admin.do("PATCH", "/transforms/t", fields{"take_over": true}).want(200)
	c.wantCommitted("out", "1", "2", "3", "4")
}

func TestOnlyOperatorsManageTransformsWithoutUsers(t *testing.T) {
	t.Parallel()
	var operator atomic.Bool
	c := newCluster(t, clusterOptions{Configure: func(_ int, _ *node.Config, deps *node.Deps) {
		deps.IsOperator = func(_, _ netip.AddrPort) bool { return operator.Load() }
	}})
	h := c.anonymous()
	c.newTopic("in", 1)
	c.feed("in", `{"n":1}`)
	create := fields{"name": "t", "from": "in", "to": "out", "jq": ".n", "paused": true}
	wantMessage(t, h.do("POST", "/transforms", create), 403, "forbidden", "group cairn")
	c.owner().do("POST", "/transforms", create).want(201)
	h.do("PATCH", "/transforms/t", fields{"jq": "."}).want(403)
	h.do("DELETE", "/transforms/t", nil).want(403)

	h.do("GET", "/transforms/t", nil).want(200)
	h.do("GET", "/topics/in/records?"+jqParameter(".n == 1"), nil).want(200)
	h.do("POST", "/transform-previews", fields{"from": "in", "jq": ".n"}).want(200)

	operator.Store(true)
	h.do("PATCH", "/transforms/t", fields{"jq": "."}).want(200)
}

func TestUsersAreKeptApart(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	alice, bob := c.as("alice"), c.as("bob")
	c.allow("alice", "*", "*")
	c.allow("bob", "*", "*")
	c.newTopic("in", 1)
	const steps = "[[step]]\ntype='model'\nmodel='hers'\nvector='row'"
	alice.do("PUT", "/models/hers", onnxFile(t, "ridge")).want(200)
	alice.do("POST", "/transforms", fields{"name": "hers", "from": "in", "to": "out", "steps": steps}).want(201)
	if s := alice.awaitTransform("hers", drained); s.Steps != steps || s.Creator != "alice" {
		t.Errorf("the creator sees %+v", s)
	}
	if s := c.as("viewer").awaitTransform("hers", drained); s.Steps != "" || s.Editable {
		t.Errorf("a viewer sees %+v", s)
	}
	for _, path := range []string{"/transforms", "/models"} {
		var page route.Page[v1.Model]
		if bob.do("GET", path, nil).want(200).into(&page); len(page.Items) != 0 {
			t.Errorf("another user sees %s: %+v", path, page.Items)
		}
	}
	bob.do("POST", "/transforms", fields{"name": "hers", "from": "in", "to": "his", "jq": "."}).wantError(409, "transform_exists")
	bob.do("POST", "/transforms", fields{"name": "his", "from": "in", "to": "his", "steps": steps}).wantError(400, "invalid_transform")
	bob.do("POST", "/transform-previews", fields{"from": "in", "steps": steps}).wantError(400, "invalid_transform")
	bob.do("PUT", "/models/hers", onnxFile(t, "ridge")).wantError(403, "forbidden")
	bob.do("DELETE", "/models/hers", nil).wantError(404, "model_not_found")
	for _, topic := range append(c.stateTopics(), limits.TransformPrefix+"_models") {
		bob.do("GET", "/topics/"+topic+"/records", nil).want(403)
		bob.do("DELETE", "/topics/"+topic, nil).want(403)
		c.as("admin").do("GET", "/topics/"+topic+"/records", nil).want(200)
	}

	// The routes of transforms do not reach other connectors.
	c.as("admin").do("POST", "/connectors", fields{"name": "hook", "type": hook().Type, "config": hook().Config, "target": "PAUSED"}).want(201)
	bob.do("DELETE", "/transforms/hook", nil).want(404)
	c.as("admin").do("DELETE", "/transforms/hook", nil).want(404)

	for i := range limits.TransformsPerUserMax + 1 {
		r := bob.do("POST", "/transforms", fields{"name": fmt.Sprint("his", i), "from": "in", "to": "his", "jq": ".", "paused": true})
		if i < limits.TransformsPerUserMax {
			r.want(201)
		} else {
			r.wantError(409, "too_many_transforms")
		}
	}
	if config := c.as("admin").do("GET", "/connectors/his0/config", nil).want(200); !strings.Contains(string(config.Body), `"hold.input":"false"`) {
		t.Errorf("a user's transform holds its input: %s", config.Body)
	}
}
