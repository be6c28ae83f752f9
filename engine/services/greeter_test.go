package services_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"cairn/engine/auth/policy"
	"cairn/engine/control/doctor"
	"cairn/engine/control/listener"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/table"
)

const greeterPath = "/cairn/greeter"

// No greeting is set.
const codeGreetingMissing doctor.Code = "greeting-missing"

// greeter is a service with listeners. It stores a greeting in the tree, and sends it to each client
// that logs in with the line "USER:PASSWORD".
type greeter struct {
	store   *table.Table[string]
	greeted atomic.Int64
}

type greeting struct {
	Text string `json:"text" maxLength:"100"`
}

func openGreeter(_ service.Config, env *service.Env) (service.Service, error) {
	g := &greeter{store: &table.Table[string]{
		Ensemble: env.Ensemble, Path: greeterPath, Single: "text", Encode: table.EncodeJSON[string], Decode: table.DecodeJSON[string],
	}}
	page := httpserver.Section{Path: "/greeting", For: httpserver.Users, Handler: g}
	return service.Service{
		Routes: g.addRoutes,
		Listeners: []listener.Spec{
			{Name: "greeter", Flag: "greeter-listen", Address: "127.0.0.1:0", Protocol: "greet", Serve: g.serve, ConnectionsMax: 4},
			{Name: "greeter-http", Flag: "greeter-http-listen", Address: "127.0.0.1:0", Protocol: policy.HTTP, Sections: []httpserver.Section{page}},
		},
		Metrics:  func(w io.Writer) { _, _ = fmt.Fprintln(w, "greeter_clients_total", g.greeted.Load()) },
		Findings: g.findings,
		Backup:   g.store,
	}, nil
}

func (g *greeter) addRoutes(t *route.Table) {
	base := route.Route{ID: "setGreeting", Method: http.MethodPut, Path: "/greeting", Tag: "Greeter", Summary: "Set the greeting", Access: route.Admins}
	route.Handle(t, base, func(ctx context.Context, in *struct{ Body greeting }) (route.None, error) {
		return route.None{}, g.store.Put(ctx, "", in.Body.Text)
	})
}

// text returns the greeting, or "" if there is none or the node has stopped.
func (g *greeter) text() string {
	all, _ := g.store.All()
	return all[""]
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
