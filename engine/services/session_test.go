package services_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"cairn/engine/api"
	"cairn/engine/servicekit/route"
)

// loggedIn returns a client that has the session cookie and secret of a user.
func (h client) loggedIn(user string) client {
	h.c.t.Helper()
	r := h.do("POST", "/session", route.Login{User: user, Password: password}).want(200)
	cookie := must(http.ParseSetCookie(r.Header.Get("Set-Cookie")))(h.c.t)
	var s route.Session
	r.into(&s)
	return h.with("Cookie", cookie.Name+"="+cookie.Value).with(route.SecretHeader, s.Secret)
}

// overTLS returns a client that uses HTTPS, and verifies the node with the cluster's CA.
func (h client) overTLS() client {
	h.c.t.Helper()
	h.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	h.tls.RootCAs.AppendCertsFromPEM(h.c.owner().on(h.node).released("GET", "/ca.pem", nil).want(200).Body)
	return h
}

func (h client) session() (s route.Session) {
	h.c.t.Helper()
	h.do("GET", "/session", nil).want(200).into(&s)
	return s
}

// newUser creates a user that no other test uses.
func (c *cluster) newUser() string {
	c.t.Helper()
	name := newZnode()[1:]
	c.createUser(name, "", true)
	return name
}

// wantEnd reads a stream to its end, which must be an error with the given code.
func (s *lines) wantEnd(code string) {
	s.t.Helper()
	var last struct{ Error route.Problem }
	for s.next(&last) {
		continue
	}
	if last.Error.Code != code {
		s.t.Errorf("the stream ended with %+v, want %s", last.Error, code)
	}
}

func TestLoggingInAndOut(t *testing.T) {
	c := securedCluster(t)
	if r := c.anonymous().do("GET", "/session", nil).want(401); r.Header.Get("WWW-Authenticate") == "" {
		t.Error("a program gets no challenge")
	}
	if r := c.anonymous().with("Sec-Fetch-Dest", "empty").do("GET", "/session", nil).want(401); r.Header.Get("WWW-Authenticate") != "" {
		t.Error("a script gets a challenge, which opens the browser's dialog")
	}
	// The login's own credentials count, not those of the request.
	c.as("admin").do("POST", "/session", route.Login{User: c.newUser(), Password: "wrong"}).wantError(401, "unauthenticated")
	cookie := must(http.ParseSetCookie(c.anonymous().overTLS().do("POST", "/session", route.Login{User: "bob", Password: password}).Header.Get("Set-Cookie")))(t)
	if !cookie.HttpOnly || !cookie.Secure || cookie.SameSite != http.SameSiteStrictMode {
		t.Errorf("%v", cookie)
	}
	h := c.anonymous().loggedIn("viewer")
	if s := h.session(); s != (route.Session{User: "viewer", Role: "viewer", Method: "cookie", Local: true, Node: 1}) {
		t.Errorf("%+v", s)
	}
	h.do("GET", "/users", nil).wantError(403, "forbidden")
	h.released("GET", "/metrics", nil).want(401)
	events := h.stream("/znodes/watch?path=/nothing")
	h.do("DELETE", "/session", nil).want(204)
	h.do("GET", "/session", nil).wantError(401, "unauthenticated")
	events.wantEnd("unauthenticated")

	if s := c.owner().session(); s.Method != "socket" || s.Role != "admin" {
		t.Errorf("%+v", s)
	}
	openCluster(t).anonymous().do("POST", "/session", route.Login{User: "admin", Password: password}).wantError(409, "no_login_needed")
}

// Browsers send the cookie to every server on the node's host, so it must be of no use alone.
func TestASessionNeedsItsCookieAndItsSecret(t *testing.T) {
	t.Parallel()
	c := securedCluster(t)
	admin, bob := c.anonymous().loggedIn("admin"), c.anonymous().loggedIn("bob")
	for _, half := range []client{admin.with(route.SecretHeader, ""), admin.with("Cookie", ""), admin.with(route.SecretHeader, bob.header.Get(route.SecretHeader))} {
		half.do("GET", "/session", nil).wantError(401, "unauthenticated")
		var state route.LoginState
		if half.do("GET", "/session/state", nil).want(200).into(&state); !state.LoginRequired || state.Session != nil {
			t.Errorf("%+v", state)
		}
		half.do("DELETE", "/session", nil).want(204)
	}
	if s := admin.session(); s.User != "admin" || s.Secret != "" {
		t.Errorf("%+v", s)
	}
	name := func(h client) string { return strings.Split(h.header.Get("Cookie"), "=")[0] }
	if other := c.anonymous().with("Host", "127.0.0.1:1").loggedIn("bob"); name(other) == name(bob) {
		t.Errorf("two ports share the cookie %s", name(bob))
	}
}

func TestRevokingALoginEndsItsAccess(t *testing.T) {
	for name, revoke := range map[string]func(c *cluster, user string){
		"new password": func(c *cluster, user string) {
			c.owner().do("PATCH", "/users/"+user, fields{"password": "another one"}).want(200)
		},
		"deleted": func(c *cluster, user string) { c.owner().do("DELETE", "/users/"+user, nil).want(204) },
		"deleted and created again": func(c *cluster, user string) {
			c.owner().do("DELETE", "/users/"+user, nil).want(204)
			c.createUser(user, "admin", true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := securedCluster(t)
			user := c.newUser()
			browser := c.anonymous().loggedIn(user)
			streams := []*lines{browser.stream("/znodes/watch?path=/nothing"), c.as(user).stream("/znodes/watch?path=/nothing")}
			revoke(c, user)
			browser.do("GET", "/session", nil).wantError(401, "unauthenticated")
			for _, s := range streams {
				s.wantEnd("unauthenticated")
			}
		})
	}
}

func TestLoggingInWithACertificate(t *testing.T) {
	t.Parallel()
	c := securedCluster(t)
	user, path := c.newUser(), newZnode()
	var issued api.UserCertificate
	c.owner().do("POST", "/users/"+user+"/certificates", nil).want(201).into(&issued)
	h := c.anonymous().overTLS()
	h.tls.Certificates = []tls.Certificate{must(tls.X509KeyPair([]byte(issued.Key), []byte(issued.Key)))(t)}
	if s := h.session(); s.User != user || s.Method != "certificate" {
		t.Errorf("%+v", s)
	}
	c.owner().createZnode(path, "", onlyFor("sasl", user)...)
	events := h.stream("/znodes/watch?path=" + path)
	c.owner().do("POST", "/users/"+user+"/certificates?revoke_others=true", nil).want(201)
	events.wantEnd("unauthenticated")
	h.do("GET", "/session", nil).wantError(401, "unauthenticated")
}

// ZooKeeper's AdminServer commands may send a header of their own before the Basic credentials.
func TestAPasswordInASecondHeaderIsNoCertificate(t *testing.T) {
	t.Parallel()
	h := securedCluster(t).anonymous().with("Authorization", "ip")
	h.header.Add("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("bob:"+password)))
	if s := h.session(); s.User != "bob" || s.Method == "certificate" {
		t.Errorf("%+v", s)
	}
}

func TestOtherSitesAreRefused(t *testing.T) {
	for _, h := range []client{openCluster(t).anonymous(), securedCluster(t).anonymous().loggedIn("admin")} {
		own := fmt.Sprint("http://", h.c.node(1).Addresses()["http"])
		for _, foreign := range []client{
			h.with("Sec-Fetch-Site", "cross-site"), h.with("Sec-Fetch-Site", "same-site"), h.with("Origin", "http://127.0.0.1:1"), h.with("Origin", "null"),
			h.with("Accept-Language", "en"), h.with("Host", "rebound.example").with("Sec-Fetch-Site", "same-origin"),
		} {
			foreign.do("POST", "/znodes", fields{"path": newZnode()}).wantError(403, "forbidden")
			foreign.do("POST", "/session", route.Login{User: "admin", Password: password}).wantError(403, "forbidden")
			foreign.do("DELETE", "/session", nil).wantError(403, "forbidden")
		}
		h.with("Sec-Fetch-Site", "cross-site").with("Sec-Fetch-Mode", "cors").do("GET", "/znodes?path=/", nil).wantError(403, "forbidden")
		h.with("Origin", own).createZnode(newZnode(), "")
		h.with("Origin", own).with("Sec-Fetch-Site", "same-origin").createZnode(newZnode(), "")
	}
}

func TestASessionWorksBelowAProxysSubPath(t *testing.T) {
	c := securedCluster(t)
	target := &url.URL{Scheme: "http", Host: c.node(1).Addresses()["http"].(*net.TCPAddr).String()}
	proxy := httptest.NewTLSServer(http.StripPrefix("/site/7", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.SetXForwarded()
	}}))
	defer proxy.Close()
	browser := proxy.Client()
	browser.Jar = must(cookiejar.New(nil))(t)
	var login route.Session
	send := func(method, path, body string) string {
		request := must(http.NewRequest(method, proxy.URL+"/site/7/api/v1"+path, strings.NewReader(body)))(t)
		request.Header = http.Header{"Content-Type": {"application/json"}, "Origin": {proxy.URL}, "Sec-Fetch-Site": {"same-origin"}, route.SecretHeader: {login.Secret}}
		r := must(browser.Do(request))(t)
		defer r.Body.Close()
		return fmt.Sprint(r.StatusCode, " ", string(must(io.ReadAll(r.Body))(t)))
	}
	response := send("POST", "/session", fmt.Sprintf(`{"user":"admin","password":%q}`, password))
	if err := json.Unmarshal([]byte(strings.TrimPrefix(response, "200 ")), &login); err != nil {
		t.Fatal(response)
	}
	if got := send("GET", "/session", ""); !strings.Contains(got, `"method":"cookie","local":false`) {
		t.Error(got)
	}
	if got := send("GET", "/znodes/children?path=/", ""); !strings.HasPrefix(got, "200 ") {
		t.Error(got)
	}
	if cookies := browser.Jar.Cookies(must(url.Parse(proxy.URL + "/site/8/api/v1/session"))(t)); len(cookies) > 0 {
		t.Error("another node behind the proxy would get the cookie")
	}
	if send("DELETE", "/session", ""); !strings.HasPrefix(send("GET", "/session", ""), "401 ") {
		t.Error("still logged in")
	}
}
