package service

import (
	"context"
	"net/url"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/api"
	"cairn/engine/auth/acl"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/summaryfmt"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/storedtopic"
	"cairn/platform/vfs"
)

// Types of Entry.Offers.
type (
	// Check validates a configuration without opening anything. kafka tells whether the node serves
	// Kafka. Warnings do not keep the node from starting.
	Check func(cfg *Config, kafka bool, offers offer.Set) (warnings []string, _ error)
	// AutomaticTopic returns a topic that a service has created by itself and that no user has
	// configured, or "".
	AutomaticTopic func(*znode.Tree) string
	// UnusedTopic returns the AutomaticTopic of a standalone node if it has never had a record, or "".
	UnusedTopic func(view func(func(*znode.Tree)) error, fs vfs.FS, data string) string
	// AfterRecovery returns the operations with which a recovery from quorum loss keeps a service
	// from contradicting what the lost nodes may have issued. Each is applied on its own.
	AfterRecovery func(*znode.Tree) []jute.Op
	// SetReplicationFactor starts the reassignments that change a topic's replication factor.
	SetReplicationFactor func(ctx context.Context, client *kgo.Client, topic string, partitions, factor int) error
	// PlanSchemas returns the schemas that a client with the given rights would find once the cluster
	// has the state of a site file. It changes nothing.
	PlanSchemas func(ctx context.Context, state resource.State, permits func(acl.Operation, acl.ResourceType, string) bool) (lookup.Reader, error)
	// CompileJQ compiles a jq expression for the command line. A node must not run the result.
	CompileJQ func(expr string) (recordfmt.Program, error)
	// Summarize computes a summary for the command line, and sends the events of the route
	// streamSummary. Its errors are those of that route.
	Summarize func(ctx context.Context, of StoredSummary, send func(*summaryfmt.SummaryEvent) error) error
)

// StoredSummary describes a summary of records outside a cluster.
type StoredSummary struct {
	Storage storedtopic.Storage
	Topic   string
	// Query has the route's parameters. Where, which may be nil, replaces the parameter jq. It is
	// compiled from a selection.Condition.
	Query url.Values
	Where recordfmt.Program
	Now   time.Time
}

// Types of Service.Offers.
type (
	// SiteName returns the cluster's site name, or "". It also works without a quorum.
	SiteName func() string
	// IgnoredMQTTLogins lists the clients of all nodes that the first user may lock out.
	IgnoredMQTTLogins func(context.Context) api.MQTTIgnoredLogins
	// RemoveUserACLs is accounts.Deletion.OtherACLs.
	RemoveUserACLs func(t *znode.Tree, user string, allowEveryone bool) []jute.Op
	// FleetFigures adds a service's figures to the site's report.
	FleetFigures func(context.Context, *api.FleetReport)
)
