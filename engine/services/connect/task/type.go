// Package task is the contract between the connector runtime and the connector types. A type
// describes itself with a [Type], and the runtime calls it with an [Env]. The package also has the
// parts that several types share: common settings, dead letters and a durable producer.
//
// The runtime owns the goroutine on which a task runs. This package must not import the runtime or
// any type.
package task

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/settings"
	"cairn/engine/storage/hold"
)

// Type describes a kind of connector. A type's package builds it in a function, so that an unused
// type takes no memory.
type Type struct {
	// Name is the value of the connector.class setting, and Doc describes the type in a sentence.
	Name, Doc string
	Direction Direction
	Placement Placement
	// Settings are the type's own settings. The runtime adds the common ones.
	Settings []settings.Setting
	// Live means that input may be lost while the task does not run, so it is the last to lose its memory.
	Live bool
	// ChildBytes is the memory with which the task's child process starts, if it has one.
	ChildBytes int64
	// RenewsDefaults, if not empty, names the setting whose change ends Env.FormerDefaults.
	RenewsDefaults string
	// Listens, if not nil, returns the address on which every node listens for the connector, and
	// whether all senders must authenticate.
	Listens func(settings.Config) (address string, authenticated bool)
	// Full, if not nil, reports whether this node would refuse another task of the type.
	Full func() bool

	// Validate, if not nil, checks what a Setting cannot express. It is called only if every single
	// value is valid. It must not do I/O. It returns an error of Invalid, or several of them joined.
	Validate func(settings.Config) error
	// Test, if not nil, checks connections and permissions, and changes nothing. The Env's state is
	// empty and read-only. The connector may be running at the same time.
	Test func(context.Context, *Env) []Check
	// Run does the work until the context ends, and returns only after its goroutines have ended.
	// If it returns earlier, the runtime shows the error and calls it again after a backoff, unless
	// the error wraps Permanent. An outage of a remote system should be reported, not returned.
	Run func(context.Context, *Env) error

	// Admit, if not nil, checks a request that creates or changes a connector, given the other
	// connectors of the type. Unlike Validate it may do I/O. It is not called for cairn.toml, and two
	// concurrent requests do not see each other, so Run must repeat the checks that it relies on.
	// It must change nothing if IsDryRun is true.
	Admit func(ctx context.Context, config settings.Config, others []Peer) error
	// Purge, if not nil, means that the type keeps its position in topics instead of State. The runtime
	// calls it after a connector was deleted, to remove the topics that none of Env.Peers uses.
	Purge func(context.Context, *Env) error

	// Holds, if not nil, returns the local topics that the connector delivers. Retention keeps their
	// unsent records from the connector's creation to its deletion. Only for Placement Once.
	Holds func(settings.Config) hold.Selector
	// HoldsOnlyWith, if not empty, names a setting without which the connector has no hold at all.
	HoldsOnlyWith string
	// Queued, if not nil, returns an upper bound on the inputs that wait for the connector outside any
	// topic. Its deletion abandons them.
	Queued func(context.Context, Peer) (int64, error)
	// Abandons reports whether a change of settings can drop such inputs. It is set with Queued.
	Abandons func(before, after settings.Config) bool
	// Linger, if not nil, returns how long records may wait on purpose. It extends StallSetting.
	Linger func(settings.Config) time.Duration
	// Paused, if not nil, returns the problems of a connector that has been paused or stopped for
	// at least the given time.
	Paused func(settings.Config, time.Duration) []Finding

	// Offsets, if not nil, returns the positions that a task's state holds.
	Offsets func(settings.Config, State) ([]Offset, error)
	// AlterOffsets, if not nil, stores the given positions while the connector is stopped. An Offset
	// whose Offset field is nil resets that partition. An error of Invalid rejects the request.
	AlterOffsets func(context.Context, *Env, []Offset) error
}

// Types is how another service adds connector types. It belongs in service.Entry.Offers.
type Types func(offer.Set) []*Type

// Peer is a stored connector. Its Config may lack the values that this release cannot parse.
type Peer struct {
	Name, Instance string
	Config         settings.Config
}

// Running is a task that runs on some node. The Details of its Report are a json.RawMessage.
type Running struct {
	Name   string
	Config settings.Config
	Report Report
}

// Direction tells which way a connector's records flow.
type Direction string

// The directions, with Kafka Connect's names.
const (
	Source Direction = "source" // into this cluster's topics
	Sink   Direction = "sink"   // out of this cluster's topics
)

// Placement tells where the tasks of a connector run. A connector from cairn.toml runs only on nodes
// whose file defines it.
type Placement string

// The placements.
const (
	// Once is one task in the cluster, which fails over with its state.
	Once Placement = "once"
	// EveryNode is one task on each node, each with its own state.
	EveryNode Placement = "every-node"
	// Machine is like EveryNode, but only cairn.toml can define such a connector.
	Machine Placement = "machine"
)

// Check is one result of Type.Test.
type Check struct {
	// Name says what was checked, such as "connect to kafka.example.com:9092".
	Name string
	// Err is nil if the check has passed.
	Err error
	// Note is optional information, such as the remote system's version or a warning.
	Note string
}

// Offset is a position in Kafka Connect's format. Both fields are JSON objects. A sink uses
// {"kafka_topic":"t","kafka_partition":0} and {"kafka_offset":7}.
type Offset struct {
	Partition json.RawMessage `json:"partition"`
	Offset    json.RawMessage `json:"offset"`
}

// ErrPermanent matches the errors of Permanent.
var ErrPermanent = errors.New("a retry cannot help")

type permanent struct{ error }

func (p permanent) Unwrap() []error { return []error{p.error, ErrPermanent} }

// Permanent marks an error of Run that needs an operator. The task stays failed until it is
// restarted or reconfigured.
func Permanent(err error) error { return permanent{err} }

type testWriteKey struct{}

// AllowTestWrite returns a context in which Type.Test may store something harmless at the remote
// system. A trial needs that of a type that may not write anything else for hours.
func AllowTestWrite(ctx context.Context) context.Context {
	return context.WithValue(ctx, testWriteKey{}, true)
}

// TestMayWrite reports whether a context comes from AllowTestWrite.
func TestMayWrite(ctx context.Context) bool { return ctx.Value(testWriteKey{}) != nil }

type dryRunKey struct{}

// DryRun returns the context in which Type.Admit checks a change that is only previewed.
func DryRun(ctx context.Context) context.Context { return context.WithValue(ctx, dryRunKey{}, true) }

// IsDryRun reports whether a context comes from DryRun.
func IsDryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }

// Holding returns a function that tells whether a connector keeps a topic's records from retention.
func (t *Type) Holding(config settings.Config) func(topic string) bool {
	if t.Holds != nil {
		if m, err := t.Holds(config).Compile(); err == nil {
			return m.Matches
		}
	}
	return func(string) bool { return false }
}
