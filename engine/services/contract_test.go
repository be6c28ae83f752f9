package services_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/control/listener"
	"cairn/engine/control/metastore"
	"cairn/engine/node"
	"cairn/engine/node/nodetest"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/httpapi/adminapi"
	"cairn/engine/services/httpapi/nodeapi"
)

func withServices(t *testing.T, list ...service.Entry) clusterOptions {
	return clusterOptions{Configure: func(_ int, cfg *node.Config, _ *node.Deps) { *cfg = cfg.With(t, node.Adjust{Services: list}) }}
}

func greeterCluster(t *testing.T) *cluster {
	return newCluster(t, withServices(t, service.Entry{Name: "greeter", Open: openGreeter}))
}

// greet logs in to the greeter, over TLS unless secure is nil, and checks the response.
func (c *cluster) greet(secure *tls.Config, login, want string) net.Conn {
	c.t.Helper()
	conn := must(net.Dial("tcp", c.node(1).Addresses()["greeter"].String()))(c.t)
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	c.t.Cleanup(func() { _ = conn.Close() })
	exchangeLine(c.t, conn, login, want)
	return conn
}

// exchangeLine sends a line and checks the response, which is "" on a closed connection.
func exchangeLine(t *testing.T, conn net.Conn, line, want string) {
	t.Helper()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	_, _ = fmt.Fprintln(conn, line)
	if got, err := bufio.NewReader(conn).ReadString('\n'); strings.TrimSpace(got) != want || os.IsTimeout(err) {
		t.Fatalf("%q: got %q, %v; want %q", line, got, err, want)
	}
}

func awaitClosed(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Fatalf("the connection is still open: %v", err)
	}
}

func TestContributingShowsTheExampleService(t *testing.T) {
	_, code, _ := strings.Cut(string(must(os.ReadFile("example_test.go"))(t)), "\n")
	if page := string(must(os.ReadFile("../../docs/develop/contributing.md"))(t)); !strings.Contains(page, "\npackage probe\n"+code+"```") {
		t.Error("the example in docs/develop/contributing.md differs from example_test.go")
	}
}

func TestExampleService(t *testing.T) {
	t.Parallel()
	options, server := withServices(t, service.Entry{Name: "probe", Open: Open}), newChatServer(t)
	c := newCluster(t, options)
	h := c.owner()
	has := func(path, text string) bool {
		return strings.Contains(string(h.do("GET", path, nil).want(200).Body), text)
	}
	h.do("POST", "/probe/run", nil).wantError(409, "conflict")
	h.do("PUT", "/probe", probeSettings{map[string]string{"url": "ftp://127.0.0.1"}}).wantError(400, "invalid_config")
	if !has("/doctor", "probe-unset") {
		t.Error("the finding is missing")
	}
	h.do("PUT", "/probe", probeSettings{map[string]string{"url": server.url}}).want(204)
	if has("/doctor", "probe-unset") || !has("/site-file", `"probe"`) || has("/site-file", "s3cret") {
		t.Error("the finding remains, or the site file lacks the settings or shows the secret")
	}
	restored := newCluster(t, options).owner()
	restored.do("POST", "/restore", h.do("POST", "/backup?unencrypted=true", nil).want(200).Body).want(200)
	restored.do("POST", "/probe/run", nil).want(204)
	if got := server.pings.Load(); got != 1 {
		t.Errorf("the server has had %d requests", got)
	}

	c.createUser("admin", "admin", false)
	c.createUser("viewer", "viewer", false)
	c.createUser("bob", "", false)
	for _, r := range readOpenAPI(c).routes() {
		if r.Tags[0] == "Probe" {
			c.checkDeclaredAccess(r)
		}
	}
}

func TestServiceRouteMetricFindingAndBackup(t *testing.T) {
	t.Parallel()
	c := greeterCluster(t)
	h := c.owner()
	shows := func(path, text string, want bool) {
		t.Helper()
		if body := string(h.released("GET", path, nil).want(200).Body); strings.Contains(body, text) != want {
			t.Fatalf("%s has %q: %v, want %v\n%s", path, text, !want, want, body)
		}
	}
	shows("/doctor", "greeting-missing", true)
	h.do("PUT", "/greeting", greeting{"hello"}).want(204)
	shows("/doctor", "greeting-missing", false)
	for range 4 {
		c.greet(nil, "", "hello guest")
	}
	c.greet(nil, "", listener.ErrFull.Error())
	shows("/metrics", "greeter_clients_total 4\n", true)

	file := h.do("POST", "/backup?unencrypted=true", nil).want(200).Body
	target := greeterCluster(t)
	target.owner().do("POST", "/restore", file).want(200)
	target.greet(nil, "", "hello guest")
	refusal := newCluster(t, clusterOptions{}).owner().do("POST", "/restore", file).wantError(409, "conflict")
	if !strings.Contains(refusal.Message, greeterPath) {
		t.Errorf("a node without the service says: %s", refusal.Message)
	}
}

func TestServiceListenersObeyTheSecurityPolicy(t *testing.T) {
	t.Parallel()
	c := greeterCluster(t)
	h, at := c.owner(), c.node(1).Addresses()
	listed := func(secured bool) {
		t.Helper()
		var got api.Listeners
		h.released("GET", "/listeners", nil).want(200).into(&got)
		want := []api.ServiceListener{
			{Name: "greeter", Protocol: "greet", Address: at["greeter"].String(), Login: secured, TLS: secured},
			{Name: "greeter-http", Protocol: "http", Address: at["greeter-http"].String(), Login: secured, TLS: secured},
		}
		if !slices.Equal(got.Services, want) {
			t.Fatalf("/listeners has %+v, want %+v", got.Services, want)
		}
		all := fetchJSON[adminapi.SecurityStatus](h, "GET", "/security", nil).Nodes[0].Listeners
		if !slices.ContainsFunc(all, func(l adminapi.ListenerSecurity) bool {
			return l.Name == "greeter" && l.TLS == policy.RequiredIf(secured)
		}) {
			t.Fatalf("/security has %+v", all)
		}
	}
	page := func(login string, want int) {
		t.Helper()
		r := must(http.Get(fmt.Sprintf("http://%s%s/greeting", login, at["greeter-http"])))(t)
		if err := r.Body.Close(); err != nil || r.StatusCode != want {
			t.Fatalf("status %d, %v; want %d", r.StatusCode, err, want)
		}
	}
	listed(false)
	page("", 200)
	conn := c.greet(nil, "", "guest")
	c.createUser("admin", "admin", false)
	c.createUser("alice", "", false)
	secure := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	secure.RootCAs.AppendCertsFromPEM([]byte(fetchJSON[nodeapi.ClusterCA](h, "GET", "/ca", nil).PEM))
	alice := c.greet(secure, "alice:"+password, "alice")

	change := fetchJSON[api.SecurityChange](h, "PUT", "/security/policy", fields{})
	if change.Applied || len(change.Refused) != 1 || change.Refused[0].Service != "greet" {
		t.Fatalf("the guest should hold up the change: %+v", change)
	}
	h.do("PUT", "/security/policy", fields{"transition": true}).want(200)
	exchangeLine(t, conn, "", "guest")
	h.do("PUT", "/security/policy", fields{"force": true}).want(200)
	awaitClosed(t, conn)
	exchangeLine(t, alice, "", "alice")
	listed(true)
	page("", 401)
	page(url.UserPassword("alice", password).String()+"@", 200)
	c.greet(nil, "alice:"+password, "")
	c.greet(secure, "", policy.ErrAnonymous.Error())
	c.greet(secure, "alice:wrong", listener.ErrCredentials.Error())

	var issued api.UserCertificate
	h.do("POST", "/users/admin/certificates", nil).want(201).into(&issued)
	certified := secure.Clone()
	certified.Certificates = []tls.Certificate{must(tls.X509KeyPair([]byte(issued.Key), []byte(issued.Key)))(t)}
	admin := c.greet(certified, "", "admin")
	h.do("DELETE", "/users/alice", nil).want(204)
	awaitClosed(t, alice)
	exchangeLine(t, admin, "", "admin")
	c.stop(1)
	awaitClosed(t, admin)
}

func TestServicesCloseInReverseOrder(t *testing.T) {
	t.Parallel()
	var events []string
	recorded := func(name, address string, failure error) service.Entry {
		return service.Entry{Name: name, Open: func(_ service.Config, env *service.Env) (service.Service, error) {
			events = append(events, "+"+name)
			return service.Service{
				Listeners: []listener.Spec{{Name: name, Flag: name + "-listen", Address: address, Protocol: policy.HTTP}},
				Close: func() {
					events = append(events, "-"+name)
					if _, err := env.Host.Begin(t.Context(), host.Request{}); !errors.Is(err, host.ErrClosed) {
						t.Errorf("%s closes before the host: %v", name, err)
					}
					if open := env.Endpoints.Listeners(t.Context()).Services; open != nil {
						t.Errorf("%s closes before the listeners %v", name, open)
					}
					if err := metastore.New(env.Ensemble).Sync(t.Context()); err != nil {
						t.Errorf("%s closes after the ensemble: %v", name, err)
					}
				},
			}, failure
		}}
	}
	busy := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer func() { _ = busy.Close() }()
	c := nodetest.New(t, t.TempDir(), 1, nil) // each case needs the lock that the one before has held
	for _, test := range []struct {
		second      service.Entry
		events, err string
	}{
		{recorded("b", "", errors.New("broken")), "+a +b -a", "start b: broken"},
		{recorded("b", busy.Addr().String(), nil), "+a +b +c -c -b -a", "give another address with --b-listen"},
		{recorded("a", "127.0.0.1:0", nil), "+a +a +c -c -a -a", `two listeners have the name "a"`},
		{recorded("b", "", nil), "+a +b +c -c -b -a", "<nil>"},
	} {
		events = nil
		cfg, deps := c.Config(1)
		list := []service.Entry{recorded("a", "127.0.0.1:0", nil), test.second, recorded("c", "", nil)}
		n, err := node.Open(cfg.With(t, node.Adjust{Services: list}), deps)
		if err == nil {
			err = n.Close()
		}
		if got := strings.Join(events, " "); got != test.events || !strings.HasSuffix(fmt.Sprint(err), test.err) {
			t.Errorf("got %s, %v; want %s, %s", got, err, test.events, test.err)
		}
	}
}
