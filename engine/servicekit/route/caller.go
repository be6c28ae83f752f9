package route

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/host"
)

var errNoLease = errors.New("the route's access rule does not give it a client")

// Caller is the client that has sent a request.
type Caller struct {
	policy.Principal
	Role auth.Role
}

// call is the state of one request.
type call struct {
	request *http.Request
	out     *response
	gate    httpserver.Gate
	caller  Caller
	token   string      // of the session with which the caller has authenticated, or ""
	rescue  bool        // that session is a rescue session
	ticket  *ticket     // the ticket that stands for this request, or nil
	lease   *host.Lease // nil unless the route uses Kafka or ZooKeeper
}

type callKey struct{}

func callOf(ctx context.Context) *call { return ctx.Value(callKey{}).(*call) }

// Warn adds a Warning header with the code 299 to the response, or a trailer if its body has
// begun. The text must be printable ASCII.
func Warn(ctx context.Context, text string) {
	out, name := callOf(ctx).out, "Warning"
	if out.hasStarted() {
		name = http.TrailerPrefix + name
	}
	out.w.Header().Add(name, "299 - "+strconv.Quote(text))
}

// CallerOf returns the caller of the request whose handler was given ctx. On a Public route, that
// caller is anonymous.
func CallerOf(ctx context.Context) *Caller { return &callOf(ctx).caller }

// BodyBytesOf returns the Content-Length of the request whose handler was given ctx, or 0 if the
// request has none.
func BodyBytesOf(ctx context.Context) int64 { return max(callOf(ctx).request.ContentLength, 0) }

// LacksAdminRole reports whether ctx belongs to a request that has neither come through the Unix
// socket nor logged in as an admin. It is false for the node's own work.
func LacksAdminRole(ctx context.Context) bool {
	c, ok := ctx.Value(callKey{}).(*call)
	return ok && c.caller.Role != auth.Admin
}

// KafkaClient returns a new client that acts as the caller, and is closed when the request ends. The
// route's access rule must be Kafka.
func KafkaClient(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	if l := callOf(ctx).lease; l != nil {
		return l.Kafka(options...)
	}
	return nil, errNoLease
}

// Brokers is a cheaper alternative to KafkaClient for a handler that only produces.
func Brokers(ctx context.Context) (*host.Brokers, error) {
	if l := callOf(ctx).lease; l != nil {
		return l.Brokers(), nil
	}
	return nil, errNoLease
}

// OwnerKafkaClient is KafkaClient with full access. It is only for safety checks that need what the
// caller's ACLs hide. A handler must not change anything with it, or return what it has read.
func OwnerKafkaClient(ctx context.Context) (*kgo.Client, error) {
	if l := callOf(ctx).lease; l != nil {
		return l.OwnerKafka()
	}
	return nil, errNoLease
}

// ZooKeeperSession returns a new session that acts as the caller, and ends with ctx. The route's access
// rule must be ZooKeeper.
func ZooKeeperSession(ctx context.Context) (*host.Session, error) {
	if l := callOf(ctx).lease; l != nil {
		return l.ZooKeeper(ctx)
	}
	return nil, errNoLease
}

// IsOperator reports whether the routes for admins would serve the request whose handler was given
// ctx without a login.
func IsOperator(ctx context.Context) bool { return callOf(ctx).isOperator() }

// isOperator reports whether the routes for admins would serve the request without its credentials.
func (c *call) isOperator() bool {
	r := c.request.Clone(c.request.Context())
	r.Header.Del("Authorization")
	_, no := c.gate(Admins.section(), r, httpserver.Claim{Proxied: httpserver.IsProxied(r)})
	return no == nil
}

// identify authenticates the request, checks the access rule, and sets c.caller.
func (a *API) identify(c *call, rule Access, claim httpserver.Claim) error {
	r := c.request.Clone(c.request.Context()) // the gate removes the password
	claim.Proxied = httpserver.IsProxied(r)
	token := ""
	if _, _, basic := r.BasicAuth(); !basic && claim.Name == "" {
		token = a.claimSession(r, &claim)
	}
	if claim.Rescue && rule != Public && !rescueMay(r) {
		return errRescueOnly
	}
	login, no := c.gate(rule.section(), r, claim)
	if no != nil {
		return WithStatus(no.Status, errors.New(no.Reason))
	}
	p := policy.Principal{
		User: login.User, Certified: login.Certified, Owner: login.User == nil && login.Role == auth.Admin,
		Encrypted: login.Encrypted,
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address reaches only listeners on all interfaces
	p.Address, p.Proxied = from.Addr().Unmap(), claim.Proxied && !p.Owner
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
		p.Via = at.AddrPort().Addr().Unmap()
	}
	c.caller, c.token, c.rescue = Caller{p, login.Role}, token, claim.Rescue
	return nil
}
