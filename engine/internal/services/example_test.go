package services_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"cairn/engine/console"
	"cairn/engine/doctor"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/auth/policy"
	"cairn/engine/internal/control/backup/ownstate"
	"cairn/engine/internal/control/listener"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/servicekit/api"
	"cairn/engine/internal/servicekit/service"
)

const greeterPath = "/cairn/greeter"

// No greeting is set.
const codeGreetingMissing doctor.Code = "greeting-missing"

// greeter is an example of a service. It stores a greeting in the tree, and sends it to each client
// that logs in with the line "USER:PASSWORD".
type greeter struct {
	store   *metastore.Store
	greeted atomic.Int64
}

type greeting struct {
	Text string `json:"text" maxLength:"100"`
}

func openGreeter(_ service.Config, env *service.Env) (service.Service, error) {
	g := &greeter{store: metastore.New(env.Ensemble)}
	page := console.Section{Path: "/greeting", For: console.Users, Handler: g}
	return service.Service{
		Routes: g.addRoutes,
		Listeners: []listener.Spec{
			{Name: "greeter", Flag: "greeter-listen", Address: "127.0.0.1:0", Protocol: "greet", Serve: g.serve, ConnectionsMax: 4},
			{Name: "greeter-http", Flag: "greeter-http-listen", Address: "127.0.0.1:0", Protocol: policy.HTTP, Sections: []console.Section{page}},
		},
		Metrics:  func(w io.Writer) { _, _ = fmt.Fprintln(w, "greeter_clients_total", g.greeted.Load()) },
		Findings: g.findings,
		Backup:   ownstate.Table(greeterPath),
	}, nil
}

func (g *greeter) addRoutes(t *api.Table) {
	route := api.Route{ID: "setGreeting", Method: http.MethodPut, Path: "/greeting", Tag: "Greeter", Summary: "Set the greeting", Access: api.Admins}
	api.Handle(t, route, func(ctx context.Context, in *struct{ Body greeting }) (api.None, error) {
		var ops []jute.Op
		if err := g.store.View(func(t *znode.Tree) { ops = ownstate.Put(t, greeterPath+"/text", []byte(in.Body.Text)) }); err != nil || ops == nil {
			return api.None{}, err
		}
		return api.None{}, g.store.Write(ctx, ops...)
	})
}

// text returns the greeting, or "" if there is none or the node has stopped.
func (g *greeter) text() (text string) {
	_ = g.store.View(func(t *znode.Tree) {
		data, _, _ := t.Peek(greeterPath + "/text")
		text = string(data)
	})
	return text
}

func (g *greeter) findings() []doctor.Finding {
	if g.text() != "" {
		return nil
	}
	return []doctor.Finding{{Grade: doctor.Note, Code: codeGreetingMissing, Text: "no greeting is set"}}
}

func (g *greeter) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, g.text())
}

// serve ignores write errors, which mean that the client has disconnected.
func (g *greeter) serve(c *listener.Conn) {
	lines := bufio.NewScanner(c)
	if !lines.Scan() {
		return
	}
	name, password, _ := strings.Cut(lines.Text(), ":")
	user, err := c.Login(name, password)
	if err != nil {
		_, _ = fmt.Fprintln(c, err)
		return
	}
	if name = "guest"; user != nil {
		name = user.Name
	}
	g.greeted.Add(1)
	for more := true; more; more = lines.Scan() {
		_, _ = fmt.Fprintln(c, g.text(), name)
	}
}
