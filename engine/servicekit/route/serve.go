package route

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"cairn/engine/auth"
	"cairn/engine/base/limits"
	"cairn/engine/control/rescue"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/host"
	"cairn/platform/identity"
	"cairn/platform/observe"
)

var errTimeout = errors.New("the request timed out, possibly because a node is down or the cluster has no quorum; a change may still take effect")

// Config configures the API.
type Config struct {
	NodeID    int32
	ClusterID string
	// Appliance means that the node runs the cairn image.
	Appliance bool
	// Waiting is set only on a node that has no cluster yet, and says why.
	Waiting func() error
	// DataForAll reports whether callers other than admins may use the routes for Kafka and ZooKeeper.
	DataForAll func(context.Context) (bool, error)
	// Routes adds all routes. It is called on the first request.
	Routes func(*Table)
}

// Deps are the dependencies of the API.
type Deps struct {
	Host  *host.Host
	Users *auth.Users
	Log   *slog.Logger
	// Now reads a monotonic clock.
	Now func() time.Duration
	// AwaitElection, if set, is metastore.Gate.Admit.
	AwaitElection func(context.Context) context.Context
	// JoinSecret, if set, returns the password of rescue.User. It must work without a quorum.
	JoinSecret func() (identity.Secret, bool)
}

// API serves /api/v1.
type API struct {
	cfg      Config
	deps     Deps
	table    func() *Table
	sessions sessions
	tickets  tickets
	logLimit observe.LogLimiter
}

// New returns the API. It holds no resources and needs no Close.
func New(cfg Config, deps Deps) *API {
	a := &API{cfg: cfg, deps: deps}
	a.table = sync.OnceValue(func() *Table {
		t := &Table{mux: http.NewServeMux(), files: http.NewServeMux(), serve: a.serve}
		t.mux.HandleFunc("/", t.serveUnknown)
		t.addOpenAPI()
		a.addSessionRoutes(t)
		a.addTicketRoutes(t)
		cfg.Routes(t)
		return t
	})
	return a
}

type gateKey struct{}

// Section returns the HTTP server's route for the whole API.
func (a *API) Section() httpserver.Section {
	return httpserver.Section{Path: Prefix + "/", Title: "the HTTP API; openapi.json describes it", Router: a}
}

// Handler implements httpserver.Router.
func (a *API) Handler(gate httpserver.Gate) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.table().mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), gateKey{}, gate)))
	})
}

// Unavailable returns a route that responds to every request of the API with status 503 and the error.
func Unavailable(why func() error) httpserver.Section {
	return httpserver.Section{Path: Prefix + "/", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		newResponse(w).fail(WithStatus(http.StatusServiceUnavailable, why()))
	})}
}

// serveUnknown responds to a request that matches no route.
func (t *Table) serveUnknown(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range [...]string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete} {
		if _, pattern := t.mux.Handler(&http.Request{Method: method, URL: r.URL}); pattern != "/" {
			allowed = append(allowed, method)
		}
	}
	if len(allowed) == 0 {
		newResponse(w).fail(Errorf(http.StatusNotFound, "unknown_route", "no such route; %s/openapi.json lists the routes", Prefix))
		return
	}
	w.Header().Set("Allow", strings.Join(allowed, ", "))
	newResponse(w).fail(Errorf(http.StatusMethodNotAllowed, "method_not_allowed", "this route allows only %s", w.Header().Get("Allow")))
}

func (a *API) serve(op *operation, w http.ResponseWriter, r *http.Request) {
	c := &call{request: r, out: newResponse(w), gate: r.Context().Value(gateKey{}).(httpserver.Gate)}
	defer c.out.finish()
	err := a.run(op, c)
	if err == nil {
		return
	}
	p := ProblemOf(err)
	if p.Status == http.StatusUnauthorized && !fromScript(r.Header) {
		w.Header().Set("WWW-Authenticate", `Basic realm="cairn", charset="UTF-8"`)
	}
	// A download that has begun cannot carry its error, so only the log has the cause.
	aborted := !c.out.canReport() && r.Context().Err() == nil
	if p.Status == http.StatusInternalServerError || aborted {
		if times, due := a.logLimit.Due(op.ID, a.deps.Now()); due {
			a.deps.Log.Warn("HTTP API request failed", "route", op.ID, "error", err, "times", times)
		}
	}
	c.out.fail(p)
}

// fromScript reports whether a web page's script sent the request. A challenge for Basic
// authentication would make the browser cover the page's login form with its own dialog.
func fromScript(h http.Header) bool {
	return h.Get("Sec-Fetch-Dest") == "empty" || h.Get("X-Requested-With") != ""
}

func (a *API) run(op *operation, c *call) error {
	r := c.request
	if err := a.identify(c, op.Access, httpserver.Claim{}); err != nil {
		return err
	}
	if c.ticket != nil && c.ticket.user != c.caller.Name() {
		return errTicket
	}
	if r.ContentLength > op.BodyBytesMax {
		return &http.MaxBytesError{Limit: op.BodyBytesMax}
	}
	r.Body = http.MaxBytesReader(c.out.w, r.Body, op.BodyBytesMax)
	if a.deps.AwaitElection != nil && op.needsLeader() {
		r = r.WithContext(a.deps.AwaitElection(r.Context()))
		c.request = r
	}
	ctx := r.Context()
	if op.Access == Kafka || op.Access == ZooKeeper {
		var err error
		if c.lease, err = a.lease(op, c); err != nil {
			return err
		}
		defer c.lease.End()
		ctx = c.lease.Context()
	}
	if r.ContentLength != 0 && op.Timeout > writeTimeout {
		r.Body = &slowBody{ReadCloser: r.Body, control: c.out.control, end: time.Now().Add(op.Timeout)}
	}
	if op.BodyBytesMax > limits.APIBodyBytesMax && op.input().buffersBody() {
		body := &bufferedBody{ReadCloser: r.Body, reserve: func() (func(), error) {
			return a.deps.Host.ReserveLargeBody(ctx, &c.caller.Principal)
		}}
		defer body.release()
		r.Body = body
	}
	in, err := op.input().bind(r)
	if err != nil {
		return err
	}
	if op.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, op.Timeout, errTimeout)
		defer cancel()
	}
	if r.Method == http.MethodHead && op.stream {
		c.out.writeEmpty(op.Status) // the body would be discarded, and might never end
		return nil
	}
	err = op.call(context.WithValue(ctx, callKey{}, c), c.out, in)
	if err != nil && op.Access == Admins && len(op.Consumes) > 0 && fromScript(r.Header) {
		_, _ = io.Copy(io.Discard, r.Body) // a browser reads the response only after it has sent its file
	}
	switch cause := context.Cause(ctx); {
	case cause == nil:
	case err != nil && isTemporary(err), op.stream && (errors.Is(cause, host.ErrRevoked) || errors.Is(cause, host.ErrClosed)):
		return cause // the handler has only seen the consequence
	}
	if err != nil && c.lease != nil && c.lease.Revoked() {
		return host.ErrRevoked // the server has closed the connection of a deleted user
	}
	return err
}

// needsLeader reports whether the route waits for the end of an election. The others report a state or
// manage this machine, and must work without a quorum.
func (op *operation) needsLeader() bool {
	local := op.Method == http.MethodGet || rescue.IsMachineRoute(Prefix+op.Path) || op.Path == "/scrub" || strings.HasSuffix(op.Path, "/test")
	return op.NeedsLeader || op.Access == ZooKeeper || (op.Access == Admins && !local)
}

// slowBody is a request body that may take until the route's timeout, as long as data keeps arriving.
type slowBody struct {
	io.ReadCloser
	control *http.ResponseController
	end     time.Time
	err     error // after the body has ended, a deadline would cancel the request's context
}

// Read implements io.Reader.
func (b *slowBody) Read(p []byte) (n int, _ error) {
	if b.err == nil {
		_ = b.control.SetReadDeadline(time.Now().Add(min(writeTimeout, time.Until(b.end)))) // if this fails, so will the read
		n, b.err = b.ReadCloser.Read(p)
	}
	return n, b.err
}

// CheckDataForAll returns the error for a caller other than an admin, unless http-data admits all.
func (a *API) CheckDataForAll(ctx context.Context) error {
	if open, err := a.cfg.DataForAll(ctx); err != nil {
		return WithStatus(http.StatusServiceUnavailable, err)
	} else if !open {
		return Errorf(http.StatusForbidden, "http_data_disabled", "this node serves topics and znodes over HTTP only to admins, "+
			"so that a port that was opened for metrics exposes no data: log in as an admin, or set http-data = \"all\" (--http-data all) and restart the node")
	}
	return nil
}

func (a *API) lease(op *operation, c *call) (*host.Lease, error) {
	if c.caller.Role != auth.Admin {
		if err := a.CheckDataForAll(c.request.Context()); err != nil {
			return nil, err
		}
	}
	q := host.Request{Principal: c.caller.Principal, Protocol: host.Kafka, Stream: op.stream, Optional: op.Optional}
	q.SmallWrite = op.Produces && c.request.ContentLength >= 0 && c.request.ContentLength <= limits.APISmallBodyBytesMax
	if op.Access == ZooKeeper {
		q.Protocol = host.ZooKeeper
	}
	if c.token != "" {
		q.Valid = func() bool { return a.validSession(c.token) != nil }
	}
	return a.deps.Host.Begin(c.request.Context(), q)
}
