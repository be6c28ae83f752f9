// Package gateway is the service that accepts MQTT clients: it tells WebSocket from plain MQTT, checks
// logins, and gives the server each client's rights. Package listener provides TLS, the connection
// limits and the security policy.
//
// It runs on the listeners' goroutines, and must not parse MQTT.
package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/control/listener"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/mqtt/rights"
	"cairn/engine/services/mqtt/server"
	"cairn/platform/keystore"
	"cairn/platform/listen"
	"cairn/platform/observe"
)

// The values of server.Conn.Transport.
const (
	overTCP, overTLS = "tcp", "tls"
	overWS, overWSS  = "ws", "wss"
)

type gateway struct {
	cfg            service.MQTT
	env            *service.Env
	server         *server.Server
	authorizer     *rights.Authorizer
	connectionsMax int
	refusals       refusals
	keys           *keystore.Keys // nil without the setting mqtt-certificate
	ignored        ignoredLogins
	nodeID         int32
	logLimit       observe.LogLimiter
}

// Open returns the service for a node's MQTT server. A node without listeners needs it too, because
// rights are checked where the hub runs.
func Open(s *server.Server) service.Open {
	return func(cfg service.Config, env *service.Env) (_ service.Service, err error) {
		if env.Broker == nil && len(cfg.MQTT.Listen) > 0 {
			return service.Service{}, errors.New("MQTT requires Kafka, which this node does not serve")
		}
		g := &gateway{cfg: cfg.MQTT, env: env, server: s, nodeID: cfg.NodeID, connectionsMax: server.ConnectionsMax(cfg.Limits.Memory)}
		if g.keys, err = openKeys(&g.cfg); err != nil {
			return service.Service{}, err
		}
		g.authorizer, err = rights.Open(rights.Deps{
			Ensemble: env.Ensemble, Users: env.Accounts.Users, Policy: env.Security.Effective, Access: env.Security.Access, Now: g.now, Log: env.Observer.Log,
		})
		if err != nil {
			return service.Service{}, err
		}
		env.Listeners.ReportUnauthorized(g.authorizer.Unauthorized)
		s.Configure(server.Options{
			Listening: len(g.cfg.Listen) > 0, KeepAliveMax: cmp.Or(g.cfg.KeepAliveMax, math.MaxUint16*time.Second), Authorize: g.authorize,
			Deleted: g.authorizer.Deleted, UsersVersion: g.authorizer.Version,
		})
		env.Host.Handle(ignoredQuery, func(json.RawMessage) (any, error) { return g.ownIgnored(), nil })
		return service.Service{
			Listeners: g.listeners(), Metrics: g.writeMetrics, Findings: g.findings, Routes: g.addRoutes, Start: g.followKeys,
			Offers: offer.Set{service.IgnoredMQTTLogins(g.allIgnored)},
		}, nil
	}
}

func (g *gateway) now() time.Duration { return g.env.Clock.Now().Mono }

func (g *gateway) listeners() (specs []listener.Spec) {
	for i, address := range g.cfg.Listen {
		name := listener.MQTT
		if i > 0 {
			name = fmt.Sprint(name, " ", i+1)
		}
		specs = append(specs, listener.Spec{
			Name: name, Flag: "mqtt-listen", Address: address, Protocol: listener.MQTT, Serve: g.serve,
			ConnectionsMax: g.connectionsMax, Login: g.cfg.Login, AdminsNeedTLS: true, Keys: g.keys, HandshakeFailed: g.refuseHandshake,
		})
	}
	return specs
}

func (g *gateway) serve(c *listener.Conn) {
	var first [1]byte
	if _, err := io.ReadFull(c, first[:]); err != nil {
		return
	}
	stream, plain, secure := listen.Unread(c.Conn, first[0]), overTCP, overTLS
	if first[0] == 'G' { // GET; MQTT begins with 0x10
		socket, err := upgrade(stream, origins{g.cfg.Origins, c.LocalIP()})
		if err != nil {
			g.refuse(c, "MQTT over WebSocket refused", err)
			return
		}
		stream, plain, secure = socket, overWS, overWSS
		defer socket.finish()
	}
	conn := server.Conn{
		Conn: stream, Transport: plain, NetworkRule: c.UnderNetworkRule(),
		Invalid: func(err error) { g.refuse(c, "invalid MQTT CONNECT", err) },
		Login:   func(given server.Credentials) (string, int64, error) { return g.login(c, given) },
	}
	if c.Encrypted() {
		conn.Transport = secure
	}
	g.server.Serve(conn)
	g.ignored.remove(c, g.now())
}

// refuse counts and logs a connection that has failed before its login.
func (g *gateway) refuse(c *listener.Conn, message string, err error) {
	why := refusedProtocol
	if errors.Is(err, errOrigin) {
		why = refusedOrigin
	}
	g.refusals.add(why, c.RemoteAddr(), g.now())
	if times, due := g.logLimit.Due(message, g.now()); due {
		g.env.Observer.Log.Warn(message, "remote", c.RemoteAddr().String(), "reason", err, "times", times)
	}
}

// refuseHandshake implements listener.Spec.HandshakeFailed.
func (g *gateway) refuseHandshake(from net.Addr, err error) {
	if errors.Is(err, policy.ErrPlaintext) {
		g.refusals.addCause(refusedPolicy, ": it sent plain text, but "+err.Error(), from, g.now())
	} else {
		g.refusals.addCause(refusedHandshake, handshakeCause(err, g.keys != nil), from, g.now())
	}
}

// login implements server.Conn.Login.
func (g *gateway) login(c *listener.Conn, given server.Credentials) (string, int64, error) {
	// Many devices cannot omit the user name: neither beside a certificate, nor for an open server.
	name := given.User
	if (given.Password == "" && c.Certified()) || !g.checksName(c, name) {
		name = ""
	}
	c.SetClientID(given.ClientID)
	user, err := c.Login(name, given.Password)
	why, cause := refusedPolicy, ""
	switch {
	case err == nil && user == nil:
		g.ignored.add(c, given, g.now())
		return "", 0, nil
	case err == nil:
		return user.Name, user.Created(), nil
	case errors.Is(err, listener.ErrCredentials):
		why, err = refusedCredentials, server.ErrCredentials
	case errors.Is(err, listener.ErrFull):
		why, err = refusedLimit, server.ErrQuota
	case errors.Is(err, listener.ErrAnonymous), errors.Is(err, policy.ErrAnonymous), errors.Is(err, policy.ErrPlaintext):
		cause = ": " + err.Error()
	default:
		return "", 0, server.ErrUnavailable // admission control has closed the connection, and counts that
	}
	g.refusals.addCause(why, cause, c.RemoteAddr(), g.now())
	return "", 0, err
}

// checksName reports whether a client's user name counts. Until the owner has a user, names are
// ignored where no login is required, so that the generated admin locks no device out.
func (g *gateway) checksName(c *listener.Conn, name string) bool {
	switch users := g.env.Accounts.Users; {
	case !users.AnyLogin():
		return false
	case users.Any(), g.cfg.Login, c.Rule().Authentication == policy.Required:
		return true
	}
	// A policy may require ACLs without a login, or a login after its transition.
	return name == auth.GeneratedAdmin && c.Encrypted() && g.env.Security.Access().Policy.Active()
}

// authorize implements server.Options.Authorize.
func (g *gateway) authorize(who server.Identity) server.Rights {
	if who.AnyClient {
		return g.authorizer.ForAnyClient(who.User, who.NetworkRule)
	}
	id := policy.Identity{User: who.User, ID: who.ClientID, Address: who.Address, TLS: who.Transport == overTLS || who.Transport == overWSS}
	if host, _, err := net.SplitHostPort(who.Address); err == nil && who.Transport != "" {
		id.Service, id.Address = listener.MQTT, host
	}
	return g.authorizer.For(id, who.NetworkRule)
}
