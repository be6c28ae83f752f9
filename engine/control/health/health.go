// Package health reports a node's state: liveness, readiness, metrics, the findings of
// `cairn doctor`, and a summary of each node in the cluster.
//
// It only reads from other components, and must not change them. The rules that turn facts into
// findings belong to package doctor. A new feature adds itself to Deps.Metrics and Deps.Facts, and
// does not edit this package. Goroutines are started only to serve a request.
package health

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"cairn/engine/auth"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/cluster"
	"cairn/engine/control/doctor"
	"cairn/engine/control/hostmon"
	"cairn/engine/control/httpjson"
	"cairn/engine/control/zkservice"
	"cairn/engine/ensemble"
	"cairn/engine/httpserver"
	"cairn/engine/kafka/settings"
	"cairn/platform/clock"
	"cairn/platform/observe"
	"cairn/platform/vfs"
)

// ErrNoQuorum is returned by CheckReady while the ensemble has no quorum.
var ErrNoQuorum = errors.New("no quorum: a majority of the voters is unreachable, so writes fail; `cairn cluster status` lists them")

var errStarting = errors.New("the node is starting")

// Config configures a Reporter.
type Config struct {
	NodeID int32
	Limits limits.Limits
	// PublicMetrics serves /metrics without a login.
	PublicMetrics bool
	// Witness means that the node only votes.
	Witness bool
	// Ignored lists the settings that are configured but have no effect. The broker reports its
	// ignored settings separately.
	Ignored []settings.IgnoredSetting
}

// A FactSource gathers additional input for `cairn doctor`. It runs in its own goroutine and may
// block. It returns a function that stores the gathered data in the doctor.Facts; the Reporter
// calls that function afterwards.
type FactSource func() (add func(*doctor.Facts))

// Disks reports stalled disks. diskguard.Guard documents the methods.
type Disks interface {
	Stalled() error
	CheckReady() error
	Stalls(self int32) []doctor.Stall
	Collect(f func()) bool
	WriteMetrics(w io.Writer)
}

// Deps are the components that a Reporter reports on.
type Deps struct {
	Clock     clock.Clock
	FS        vfs.FS
	Observer  *observe.Observer
	Ensemble  *ensemble.Ensemble
	Cluster   *cluster.Manager
	Users     *auth.Users
	Host      *hostmon.Monitor
	Disks     Disks
	Broker    *broker.Broker     // nil if Kafka is disabled
	ZooKeeper *zkservice.Service // nil if ZooKeeper is disabled

	// Started reports whether the node has finished starting.
	Started func() bool
	// Failed returns the error that has stopped the node from serving for good, or nil.
	Failed func() error
	// CheckLinks returns an error if faulty links or stalled writes keep the node from serving. It is
	// nil on a standalone node.
	CheckLinks func() error
	// Addresses returns the addresses of the open listeners, by name. The caller may modify the map.
	Addresses func() map[string]net.Addr
	// Own returns what this node's listeners require of clients.
	Own func() policy.Node
	// ClockSynchronised reports whether the wall clock is synchronised or trusted by the operator.
	ClockSynchronised func() bool
	// SystemTime reads this machine's clock, whereas Clock shows the cluster's time.
	SystemTime func() time.Time
	// ClockPlausible reports whether a wall-clock time is plausible, given when this binary was
	// built.
	ClockPlausible func(time.Time) bool
	// Request sends a request to HandlePeerRequest on another node. It is nil on a standalone node.
	Request func(node uint64, request []byte) ([]byte, error)

	// Metrics are functions that write additional metrics in the Prometheus text format.
	Metrics []func(io.Writer)
	// Facts provide additional input for `cairn doctor`.
	Facts []FactSource
}

// Reporter reports the state of one node. Its methods may be called from any goroutine.
type Reporter struct {
	cfg      Config
	deps     Deps
	catchUp  catchUp
	grades   doctor.Escalator
	watchers []func(*doctor.Facts, []doctor.Finding)
	pending  []func(context.Context) []string
}

// New returns a Reporter. It holds no resources and needs no Close.
func New(cfg Config, deps Deps) *Reporter { return &Reporter{cfg: cfg, deps: deps} }

// Add adds the metrics and the findings of a service. Either may be nil. It must be called before
// the routes are served.
func (r *Reporter) Add(metrics func(io.Writer), findings func() []doctor.Finding) {
	if metrics != nil {
		r.deps.Metrics = append(r.deps.Metrics, metrics)
	}
	if findings != nil {
		r.deps.Facts = append(r.deps.Facts, func() func(*doctor.Facts) {
			found := findings()
			return func(f *doctor.Facts) { f.Connectors = append(f.Connectors, found...) }
		})
	}
}

// AddConnectorPorts adds a source of doctor.Facts.ConnectorPorts. Like Add, it must be called
// before the routes are served.
func (r *Reporter) AddConnectorPorts(ports func() []doctor.ConnectorPort) {
	r.deps.Facts = append(r.deps.Facts, func() func(*doctor.Facts) {
		found := ports()
		return func(f *doctor.Facts) { f.ConnectorPorts = append(f.ConnectorPorts, found...) }
	})
}

// AddPending adds a source of doctor.Report.Pending. Like Add, it must be called before the routes are
// served.
func (r *Reporter) AddPending(f func(context.Context) []string) { r.pending = append(r.pending, f) }

// ClockSynchronised reports whether the wall clock is synchronised or trusted by the operator.
func (r *Reporter) ClockSynchronised() bool { return r.deps.ClockSynchronised() }

// Sections returns the routes /healthz, /readyz and /doctor.
func (r *Reporter) Sections() []httpserver.Section {
	diagnose := func(q *http.Request) doctor.Report {
		var pending []string
		if q.URL.Query().Has("pending") { // first, so that the findings include the effects of what has ended
			for _, list := range r.pending {
				pending = append(pending, list(q.Context())...)
			}
		}
		findings := slices.Clone(r.Diagnose(r.Facts())) // the watchers keep the original
		for i, f := range findings {
			findings[i] = doctor.WithRemedy(f)
		}
		return doctor.Report{Findings: findings, Pending: pending}
	}
	return []httpserver.Section{
		{Path: "/healthz", For: httpserver.Public, Title: "liveness: 200 while the node works, 503 if it must be restarted", Handler: httpjson.Probe(r.deps.Failed)},
		{Path: "/readyz", For: httpserver.Public, Title: "readiness: 200 while the node can serve clients, 503 otherwise", Handler: http.HandlerFunc(r.serveReady)},
		{Path: "/doctor", For: httpserver.Viewers, Title: "problems and notes for the operator, most severe first", Handler: httpjson.Get(diagnose)},
	}
}

// CheckReady returns nil if the node can serve clients, and otherwise the reason why it cannot.
func (r *Reporter) CheckReady() error {
	d := &r.deps
	s, stalled := d.Ensemble.Status(), d.Disks.CheckReady()
	if stalled == nil && d.CheckLinks != nil {
		stalled = d.CheckLinks()
	}
	switch {
	case d.Failed() != nil:
		return d.Failed()
	case stalled != nil:
		return stalled
	case d.Cluster.IsClone():
		return cluster.ErrClone
	case !d.Started():
		return errStarting
	case s.Differs:
		return errors.New("this node's znodes differ from those of the other nodes, and are being fetched again")
	// Serving stays true during an ordinary election, so false means that the quorum is lost.
	case !s.Serving:
		return ErrNoQuorum
	case d.Broker != nil && !d.Broker.Registered():
		return errors.New("this broker's registration has expired, and the broker is registering again")
	}
	return nil
}
