package task

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/logtap"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/governor"
	"cairn/platform/admission"
	"cairn/platform/clock"
)

// Errors of State.Commit.
var (
	// ErrFenced means that another task owns the state now, or that the connector was deleted. Run
	// must return without sending anything more.
	ErrFenced = errors.New("another node has taken over this task")
	// ErrStateTooLarge means that a change exceeds a limit of engine/base/limits. Nothing was
	// written.
	ErrStateTooLarge = errors.New("the task's state is too large")
)

// Env is what the runtime gives to one call of Run, Test or AlterOffsets. It is safe for concurrent
// use.
type Env struct {
	// Name is the connector's name.
	Name   string
	Config settings.Config
	// Instance is random, and tells the connector from earlier ones of the same name. Backups keep it.
	// It is set only for Run.
	Instance string
	// FormerDefaults means that release 6 or an earlier one has stored the connector, so an upgrade
	// must not change what it delivers.
	FormerDefaults bool
	// Peers returns the connectors of the same type, including this one. It needs a quorum.
	Peers func(context.Context) ([]Peer, error)
	// Stored returns the connectors of a type, as far as this node knows them. It may be nil in tests.
	Stored func(typeName string) []Peer
	// Running returns the running tasks of a type, on all nodes. It may be nil in tests.
	Running func(ctx context.Context, typeName string) ([]Running, error)
	// Dial is the node's dialer.
	Dial outbound.DialFunc
	// ClusterID and NodeID identify this cluster and this node.
	ClusterID string
	NodeID    int32
	// Origin is the ID of the cluster in which the connector was created. It differs from ClusterID
	// after a restore. Names that a remote system remembers derive from it.
	Origin string
	Clock  clock.Clock
	// Log names the connector in each line, and masks its secrets.
	Log *slog.Logger
	// NodeLog has the latest lines of the node's own log. It is nil if the node keeps none.
	NodeLog *logtap.Tap
	// MemoryBytes is the memory that the task may fill with records. It is at least 4 MiB.
	MemoryBytes int
	// Memory tells how much of that is free at the moment, and measures child processes. It may be nil.
	Memory *governor.Lease
	// Spool is for single inputs that exceed MemoryBytes. It may be nil in tests.
	Spool *Spool
	State State
	// Holder is nil unless the connector has a hold and the call is Run.
	Holder Holder
	// Meters outlive a restart of the task on this node.
	Meters *Meters
	// Ledger is for Incident.
	Ledger Ledger

	// Kafka returns a new client of this cluster with full access. The options override the defaults.
	// Broker(id).Request sends a raw request to one broker. The client is closed when the call that
	// got this Env returns, and stays usable until then.
	Kafka func(...kgo.Opt) (*kgo.Client, error)
	// Lineages tells where this cluster's topics came from. It may be nil in tests.
	Lineages Lineages
	// Centre returns nil without the fleet service. Call it only in Run. It may be nil in tests.
	Centre func() Centre
	// Schemas is this cluster's schema registry. It may be nil in tests.
	Schemas Schemas
	// NodeCertificate returns this node's certificate from the cluster's CA, which it creates if needed.
	NodeCertificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	// Logins is the node's CPU budget for the TLS handshakes and password checks of a type that listens.
	Logins *admission.Budget
	// HasTargetLife reports whether cairn.flash.life.years is set. It may be nil.
	HasTargetLife func() bool
	// Fail ends the context of Run, and makes the error the cause of the task's failure.
	Fail func(error)

	mu          sync.Mutex // protects report and producers; nothing is called while it is held
	report      func() Report
	producers   []*Producer
	deadLetters deadLetters
}

// Remote returns the task's way to its remote system.
func (e *Env) Remote() outbound.Remote {
	return outbound.Remote{Config: e.Config, Clock: e.Clock, Log: e.Log, Dial: e.Dial}
}

// Centre is what a site knows about the centre of its fleet.
type Centre interface {
	// CentreID returns the cluster ID that the last report has seen, or "". It costs no traffic.
	CentreID(context.Context) string
}

// Schemas is a schema registry, with full access.
type Schemas = lookup.Registry

// RestoredKey is present in the state of a task that has come from a backup. The other keys
// are older than the restored topics, whose offsets are the same but whose IDs and leader epochs are
// new. Older backups have no other keys. The task deletes this key in the commit that adapts them.
// Its value is a stored.Restore.
const RestoredKey = "cairn.restored"

// State is a task's durable key-value store in the replicated tree. A task has loaded all of it when
// it starts, and is its only writer. It survives a restart, a pause, a change of the configuration
// and a failover. It is deleted with the connector, and backups contain it.
type State interface {
	// Get returns the value of a key, or nil. The caller must not modify it.
	Get(key string) []byte
	// Keys returns all keys in order.
	Keys() []string
	// Commit applies a change atomically and durably. It waits for as long as the cluster has no
	// quorum. A change that alters nothing writes nothing. If the context ends first, the change may
	// still take effect, and later commits fail.
	Commit(context.Context, Change) error
}

// Change is one atomic write of a task's state. The State keeps the slices.
type Change struct {
	// Put sets keys, which may be any strings but the empty one. A nil value deletes its key.
	Put map[string][]byte
}

// Go runs f on a new goroutine of the group. A panic in f fails the task instead of the node.
func (e *Env) Go(group *sync.WaitGroup, f func()) {
	group.Go(func() {
		defer e.Recover()
		f()
	})
}

// Recover turns a panic into a failure of the task. Defer it in every goroutine and callback that
// Go has not started.
func (e *Env) Recover() {
	if p := recover(); p != nil {
		e.Log.Error("a connector panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		e.Fail(fmt.Errorf("internal error: %v", p))
	}
}

// OnReport sets the function that describes the running task. The runtime calls it from other
// goroutines for each status request and each run of the doctor, so it must not block.
func (e *Env) OnReport(f func() Report) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.report = f
}

// Report returns the task's current report.
func (e *Env) Report() (r Report) {
	e.mu.Lock()
	f, producers := e.report, e.producers
	e.mu.Unlock()
	if f != nil {
		defer e.Recover()
		r = f()
	}
	for _, p := range producers {
		r.Findings = append(slices.Clip(r.Findings), p.stall()...)
	}
	return r
}
