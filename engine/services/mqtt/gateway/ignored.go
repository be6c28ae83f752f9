package gateway

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/control/listener"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/mqtt/server"
)

// MQTT clients connected with a user name before the cluster had users. No such user exists, so they
// will be refused at their next connect. Grade: note.
const codeLoginsUnknown doctor.Code = "mqtt-logins-unknown"

const (
	ignoredQuery   = "mqtt-ignored-logins"
	ignoredTimeout = 3 * time.Second
	// ignoredListedMax limits one node's list, and ignoredNameBytesMax each name in it.
	ignoredListedMax, ignoredNameBytesMax = 1000, 200
)

// ignoredLogins remembers the clients that were accepted without a check of their login, because the
// cluster had no users. It keeps no password.
type ignoredLogins struct {
	recent policy.Recent

	mu   sync.Mutex // protects open; no other lock is taken while it is held
	open map[*listener.Conn]*policy.Client
}

// add records an anonymous client if it has sent a user name.
func (l *ignoredLogins) add(c *listener.Conn, given server.Credentials, now time.Duration) {
	if given.User == "" {
		return
	}
	clip := func(name string) string { return strings.Clone(name[:min(len(name), ignoredNameBytesMax)]) }
	address, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		l.open = map[*listener.Conn]*policy.Client{}
	}
	l.open[c] = &policy.Client{Identity: policy.Identity{Address: address, ID: clip(given.ClientID), User: clip(given.User)}, Since: now}
}

func (l *ignoredLogins) remove(c *listener.Conn, now time.Duration) {
	l.mu.Lock()
	client := l.open[c]
	delete(l.open, c)
	l.mu.Unlock()
	if client != nil {
		l.recent.Closed(*client, now)
	}
}

func (l *ignoredLogins) connected() (all []policy.Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for client := range maps.Values(l.open) {
		all = append(all, *client)
	}
	return all
}

func (g *gateway) addRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "listMQTTIgnoredLogins", Method: http.MethodGet, Path: "/mqtt/ignored-logins", Tag: "MQTT", Access: route.Admins,
		Summary:     "List the MQTT clients that the first user would lock out",
		Description: "Until the owner creates a user, MQTT logins are ignored wherever none is required. The list is empty from then on.",
	}, func(ctx context.Context, _ *struct{}) (v1.MQTTIgnoredLogins, error) {
		if g.env.Accounts.Users.Any() {
			return v1.MQTTIgnoredLogins{Clients: []v1.MQTTIgnoredLogin{}}, nil
		}
		return g.allIgnored(ctx), nil
	})
}

// allIgnored implements service.IgnoredMQTTLogins.
func (g *gateway) allIgnored(ctx context.Context) v1.MQTTIgnoredLogins {
	all := g.ownIgnored()
	if !g.server.InUse() {
		return all
	}
	ctx, cancel := context.WithTimeout(ctx, ignoredTimeout)
	defer cancel()
	for _, r := range host.QueryOthers[v1.MQTTIgnoredLogins](ctx, g.env.Host, g.env.Members(), ignoredQuery, nil) {
		if r.Err != nil {
			all.Silent = append(all.Silent, r.Node)
		}
		all.Clients, all.Omitted = append(all.Clients, r.Value.Clients...), all.Omitted+r.Value.Omitted
	}
	return all
}

func (g *gateway) ownIgnored() v1.MQTTIgnoredLogins {
	clients := g.ignored.recent.List(g.ignored.connected(), g.now())
	slices.SortStableFunc(clients, func(a, b policy.Client) int { return min(b.Connections, 1) - min(a.Connections, 1) })
	listed := min(len(clients), ignoredListedMax)
	return v1.MQTTIgnoredLogins{Omitted: int32(len(clients) - listed), Clients: route.Convert(clients[:listed], func(c policy.Client) v1.MQTTIgnoredLogin {
		return v1.MQTTIgnoredLogin{Node: g.nodeID, ClientID: c.ID, User: c.User, Address: c.Address, Connected: c.Connections > 0}
	})}
}

// ignoredFindings covers the ways of creating a first user that cannot warn, such as Kafka's tools.
func (g *gateway) ignoredFindings() []doctor.Finding {
	users := g.env.Accounts.Users
	if !users.Any() {
		return nil
	}
	var names []string
	for _, c := range g.ignored.connected() {
		if _, exists := users.Find(c.User); !exists { // its name may be a password, and viewers read findings
			names = append(names, fmt.Sprintf("%q at %s", c.ID, c.Address))
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []doctor.Finding{{Grade: doctor.Note, Code: codeLoginsUnknown, Text: fmt.Sprintf(
		"%s will be refused at the next connect, because the cluster now has users but none of the name that is sent: %s",
		plural.Count(len(names), "connected MQTT client"), plural.List(names))}}
}
