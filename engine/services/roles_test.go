package services_test

import (
	"io"
	"slices"
	"strings"
	"testing"

	"cairn/engine/servicekit/route"
)

// statuses are the expected statuses of a request on securedCluster, by caller. User is bob, who has
// no role and no ACL.
type statuses struct{ Anonymous, User, Viewer, Admin int }

// row is a request for one route. It is sent by each caller, in the order of the fields of statuses.
type row struct {
	ID string
	// Path is relative to /api/v1. The method comes from the route.
	Path string
	Body any
	Want statuses
	// Prepare, if not nil, runs once before the requests.
	Prepare func(c *cluster)
}

var coreRows = []row{
	{ID: "getOpenAPI", Path: "/openapi.json", Want: statuses{200, 200, 200, 200}},
	{ID: "getSession", Path: "/session", Want: statuses{401, 200, 200, 200}},
	{ID: "getLoginState", Path: "/session/state", Want: statuses{200, 200, 200, 200}},
	{ID: "logIn", Path: "/session", Body: route.Login{User: "bob", Password: password}, Want: statuses{200, 200, 200, 200}},
	{ID: "createDownload", Path: "/downloads", Body: fields{"method": "POST", "path": "/backup?unencrypted=true"}, Want: forAdmins(201)},
	{ID: "download", Path: "/downloads/unknown", Want: statuses{404, 404, 404, 404}},
	{ID: "logOut", Path: "/session", Want: statuses{204, 204, 204, 204}},
}

// checkDeclaredAccess verifies that a route without a row refuses exactly the callers that its access
// rule excludes. The other rules leave the decision to the handler, so those routes need a row.
func (c *cluster) checkDeclaredAccess(r operation) {
	c.t.Helper()
	refusals := map[string][]int{"admin": {401, 403, 403, 0}, "viewer": {401, 403, 0, 0}, "user": {401, 0, 0, 0}}[r.Access]
	if refusals == nil {
		c.t.Errorf("route %s (%s %s) has the access rule %s, and no row in the table of roles", r.OperationID, r.method, r.path, r.Access)
		return
	}
	for i, h := range []client{c.anonymous(), c.as("bob"), c.as("viewer"), c.as("admin")} {
		response := h.send(r.method, route.Prefix+wildcard.ReplaceAllString(r.path, "unknown"), nil)
		_ = response.Body.Close()
		refusal := 0
		if response.StatusCode == 401 || response.StatusCode == 403 {
			refusal = response.StatusCode
		}
		if refusal != refusals[i] {
			c.t.Errorf("%s %s as %q: status %d contradicts the access rule %s", r.method, r.path, h.user, response.StatusCode, r.Access)
		}
	}
}

func TestEachRoleOnEachRoute(t *testing.T) {
	rows := slices.Concat(coreRows, nodeRows, adminRows, siteRows, registryRows, mqttACLRows, mqttAPIRows, notifyRows, fleetRows, znodeRows, kafkaRows, auditRows, connectorRows, transformRows)
	// The rows create fixed names, so repeated runs need a node of their own.
	c := newCluster(t, clusterOptions{Settings: authorizer, Users: true})
	routes := map[string]operation{}
	for _, r := range readOpenAPI(c).routes() {
		routes[r.OperationID] = r
		if !slices.ContainsFunc(rows, func(x row) bool { return x.ID == r.OperationID }) {
			c.checkDeclaredAccess(r)
		}
	}
	for _, x := range rows {
		t.Run(x.ID, func(t *testing.T) {
			c, r := &cluster{t, c.machines}, routes[x.ID]
			if path, _, _ := strings.Cut(x.Path, "?"); !r.matches(path) {
				t.Fatalf("%s does not match the route's path %q", path, r.path)
			}
			if x.Prepare != nil {
				x.Prepare(c)
			}
			wants := []int{x.Want.Anonymous, x.Want.User, x.Want.Viewer, x.Want.Admin}
			for i, h := range []client{c.anonymous(), c.as("bob"), c.as("viewer"), c.as("admin")} {
				response := h.send(r.method, route.Prefix+x.Path, x.Body)
				if response.StatusCode != wants[i] {
					body := []byte("a stream")
					if response.Header.Get("Content-Type") != route.LinesType {
						body, _ = io.ReadAll(response.Body)
					}
					t.Errorf("%s %s as %q: status %d, want %d: %.500s", r.method, x.Path, h.user, response.StatusCode, wants[i], body)
				}
				_ = response.Body.Close()
			}
		})
	}
}
