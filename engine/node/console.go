package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"cairn/engine/access"
	"cairn/engine/access/authority"
	"cairn/engine/console"
	"cairn/platform/door"
	"cairn/platform/observe"
)

// openConsole opens the HTTP port and the unix socket, with the sections of the rooms that are open.
func (n *Node) openConsole() error {
	sections := []console.Section{
		metricsSection(n),
		listenersSection(n),
		{Path: "/healthz", For: console.Everybody, Title: "200 while the process works, 503 when it must be restarted", Handler: http.HandlerFunc(n.serveHealth)},
		{Path: "/readyz", For: console.Everybody, Title: "200 while clients can be served here, 503 while they should go to another node", Handler: http.HandlerFunc(n.serveReady)},
		{Path: "/doctor", For: console.Viewers, Title: "what a person should know, the worst first", Handler: http.HandlerFunc(n.serveDoctor)},
	}
	sections = append(sections, n.clusterSections()...)
	sections = append(sections, n.rebalanceSections()...)
	sections = append(sections, scrubSections(n.scrub)...)
	sections = append(sections, userDesk{n}.sections()...)
	sections = append(sections, console.Profiles())
	sections = append(sections, n.deps.Sections...)
	if n.zookeeper != nil {
		sections = append(sections, adminServer(n.zookeeper.Admin(), n.spool.UploadBytesMax())...)
	}
	hatch{n}.open(sections)
	if n.cfg.HTTP == "" {
		return nil
	}
	c, err := n.serveHTTP(n.cfg.HTTP, sections)
	if err != nil && n.cfg.MayLack(n.cfg.HTTP) {
		n.deps.Observer.Log.Warn("the server goes on without its AdminServer, health and metrics", "address", n.cfg.HTTP, "error", err)
		return nil
	}
	if err != nil {
		return &ListenError{"http-listen", n.cfg.HTTP, err}
	}
	n.console = c
	return nil
}

// commandsForViewers are those of ZooKeeper's AdminServer that tell nothing of clients and their
// data, and change nothing.
var commandsForViewers = []string{
	"configuration", "conf", "config", "dirs", "environment", "env", "envi", "get_trace_mask", "gtmk", "hash", "is_read_only", "isro",
	"last_snapshot", "lsnp", "leader", "lead", "monitor", "mntr", "observers", "obsr", "ruok", "server_stats", "srvr", "voting_view",
	"watch_summary", "wchs", "zabstate",
}

// adminServer are ZooKeeper's AdminServer commands.
func adminServer(h http.Handler, uploadBytesMax int64) []console.Section {
	sections := []console.Section{
		{Path: "/commands", For: console.Viewers, Title: "ZooKeeper's AdminServer commands", Handler: h},
		{Path: "/commands/", Handler: h},
	}
	for _, name := range commandsForViewers {
		sections = append(sections, console.Section{Path: "/commands/" + name, For: console.Viewers, Handler: h})
	}
	for _, name := range []string{"snapshot", "snap", "restore", "rest"} {
		sections = append(sections, console.Section{Path: "/commands/" + name, Handler: h, StreamBytesMax: uploadBytesMax})
	}
	return sections
}

// serveHTTP opens an HTTP port.
func (n *Node) serveHTTP(address string, sections []console.Section) (*console.Console, error) {
	cfg := console.Config{
		Door: door.Config{Address: address, Listen: n.deps.Listen, Log: n.deps.Observer.Log}, Sections: sections,
	}
	if n.users != nil { // a machine without a cluster has none
		n.certifier.secure(&cfg)
		cfg.Closed = n.cfg.HTTPLogin
		cfg.Refused = n.deps.Observer.Metrics.Counter("cairn_http_logins_refused_total").Inc
		cfg.Passwords = access.NewPasswords(n.users, func() time.Duration { return n.deps.Clock.Now().Mono })
	}
	c, err := console.Open(cfg)
	if err == nil {
		n.closes("http server on "+address, c.Close)
	}
	return c, err
}

// secure has the HTTP port speak TLS, with the node's certificate, once the cluster has an authority.
// It gets one with its first user, who may want to log in there. Clients may show a certificate.
func (c *certifier) secure(cfg *console.Config) {
	changes := c.n.users.Watch()
	go func() {
		for !c.n.users.Any() {
			select {
			case <-changes:
			case <-c.ctx.Done():
				return
			}
		}
		c.want()
	}()
	policy := &authority.Policy{Own: c.own, Authority: c.authority, Users: c.n.users}
	cfg.Certificate = policy.Client
	ready := sync.OnceValue(func() *tls.Config {
		t := policy.Config()
		t.ClientAuth, t.ClientCAs = tls.RequestClientCert, x509.NewCertPool()
		t.ClientCAs.AppendCertsFromPEM(c.authority().Certificate()) // browsers offer no others
		return t
	})
	cfg.TLS = func() *tls.Config {
		if c.authority() == nil {
			return nil
		}
		return ready()
	}
}

func metricsSection(n *Node) console.Section {
	s := console.Section{Path: "/metrics", For: console.Viewers, Title: "metrics in Prometheus's format", Handler: http.HandlerFunc(n.serveMetrics)}
	if n.cfg.PublicMetrics {
		s.For = console.Everybody
	}
	return s
}

func (n *Node) serveMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	n.deps.Observer.Metrics.Write(w)
	if n.broker != nil {
		n.broker.WriteMetrics(r.Context(), w)
	}
	if n.zookeeper != nil {
		n.zookeeper.WriteMetrics(w)
	}
	n.writeState(w)
	writeLimits(w, limitsOf(n))
	observe.WriteProcess(w)
}

// writeState writes the metrics of the node as a whole: what `cairn doctor` says first.
func (n *Node) writeState(out io.Writer) {
	w := &strings.Builder{}
	for _, g := range []struct {
		name string
		is   bool
	}{
		{"cairn_ready", n.unready() == nil},
		{"cairn_ensemble_serving", n.ensemble.Status().Serving},
		{"cairn_clock_synchronised", n.keptClock(n.deps.Clock.Now())},
	} {
		value := 0
		if g.is {
			value = 1
		}
		fmt.Fprintf(w, "%s %d\n", g.name, value)
	}
	for _, u := range n.unkept() {
		fmt.Fprintf(w, "%s 1\n", observe.Series("cairn_setting_without_effect", "setting", u.Name))
	}
	n.machine.writeMetrics(w)
	n.scrub.WriteMetrics(w)
	_, _ = io.WriteString(out, w.String()) // who asked has gone if it fails
}

func (n *Node) serveHealth(w http.ResponseWriter, _ *http.Request) { answer(w, n.Failed()) }

func (n *Node) serveReady(w http.ResponseWriter, _ *http.Request) { answer(w, n.unready()) }

var errStarting = fmt.Errorf("the node is starting")

func answer(w http.ResponseWriter, err error) { answerStatus(w, err, http.StatusServiceUnavailable) }

// answerJSON answers with what is asked for.
func answerJSON(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(what) // the client has gone if it fails
}

// answerStatus says that all is well, or what is not, with a status of its own.
func answerStatus(w http.ResponseWriter, err error, failed int) {
	w.Header().Set("Content-Type", "application/json")
	body := struct {
		OK    bool   `json:"ok"`
		Error string `json:"error,omitempty"`
	}{OK: err == nil}
	if err != nil {
		body.Error = err.Error()
		w.WriteHeader(failed)
	}
	_ = json.NewEncoder(w).Encode(body) // the client has gone if it fails
}
