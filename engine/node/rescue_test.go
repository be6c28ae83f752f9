package node

import (
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"

	"cairn/engine/auth"
	"cairn/platform/appliance/status"
)

// This is a machine after a reset that has kept its settings.
func TestJoinSecretOpensARescueSession(t *testing.T) {
	t.Parallel()
	s := newServers(t, 0)
	secret, _ := s.invited()
	s.stop(1)
	cfg, deps := s.configs[1], testDeps()
	cfg.HTTP, deps.Listen = "127.0.0.1:0", s.listen
	deps.Appliance = &status.Operations{Secure: true}
	n, err := Open(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	s.nodes[1] = n
	s.ready(1)
	if !n.Secured() {
		t.Error("the node serves without the policy")
	}
	jar, _ := cookiejar.New(nil)
	var session struct{ Secret string }
	want := func(code int, method, path, body string) {
		t.Helper()
		r, _ := http.NewRequest(method, "http://"+n.Addresses()["http"].String()+"/api/v1"+path, strings.NewReader(body))
		r.Header = http.Header{"Content-Type": {"application/json"}, "X-Cairn-Session": {session.Secret}}
		response, err := (&http.Client{Jar: jar}).Do(r)
		if err != nil || response.StatusCode != code {
			t.Fatalf("%s %s: got %+v, %v, want %d", method, path, response, err, code)
		}
		defer response.Body.Close()
		json.NewDecoder(response.Body).Decode(&session)
	}
	rescue := `{"user":"rescue","password":"` + strings.ToUpper(secret.Text()) + `"}`
	want(401, "GET", "/users", "")
	want(200, "POST", "/session", rescue)
	want(403, "POST", "/users", `{"name":"anna","password":"her password"}`)
	want(403, "GET", "/topics", "")
	want(200, "GET", "/cluster/recovery", "")

	hash, _ := auth.HashPassword("anna", "her password")
	if err := n.accounts.Users.CreateHashed(inTime(t), "anna", hash, auth.Admin); err != nil {
		t.Fatal(err)
	}
	want(200, "POST", "/session", `{"user":"anna","password":"her password"}`)
	want(200, "POST", "/session", rescue)
	want(200, "PATCH", "/users/anna", `{"password":"a new password"}`)
	if _, err := n.cluster.RotateSecret(inTime(t)); err != nil {
		t.Fatal(err)
	}
	want(401, "GET", "/users", "")
	want(401, "POST", "/session", rescue)
	want(200, "POST", "/session", `{"user":"anna","password":"a new password"}`)
}
