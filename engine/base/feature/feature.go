// Package feature is the one check that all nodes of a cluster support a feature. It lists the
// features, parses the records in which nodes state them, and decides whether a feature may be used.
//
// A cluster may mix this release with the previous one only. A feature that the previous release
// has needs no check, and becomes part of Floor.
//
// The package is pure. Package control/features collects its input from the replicated tree.
package feature

import "slices"

// The features of this release. To add one, append a line such as
//
//	Example = define("example")
//
// Names are stored in the tree: never change or reuse one.
var (
	// Floor is everything that release b0ad1b00 supports. That release checks these names one by
	// one, so nodes must state all of them.
	Floor = add(entry{
		record: append([]string{"security-policy", "share-groups", "mqtt", "schemas"}, floorNames...),
		broker: append([]string{"cairn.events", "share.version", "cairn.mqtt", "cairn.schemas"}, brokerNames(floorNames)...),
	})
	// NetworkRule means that a node applies policy.Access.For, and reports what its clients need.
	NetworkRule = define("network-rule")
	// MQTTLargePackets means that a node can deliver, back up and restore MQTT messages above 1
	// MiB.
	MQTTLargePackets = define("mqtt-large-packets")
	// SpareUnsent means that a node knows the topic setting cairn.trim.unsent.
	SpareUnsent = define("spare-unsent")
	// SparkplugStep means that a node can run a transform with a sparkplug step.
	SparkplugStep = define("sparkplug-step")
	// ExpectedCzxid means that a node applies the condition of znode.Entry.Expect.
	ExpectedCzxid = define("expected-czxid")
	// KeyPartitioner means that a node knows and applies the topic setting cairn.key.partitioner.
	KeyPartitioner = define("key-partitioner")
	// BackupExclusions means that a node knows the setting topics.exclude of a backup connector.
	BackupExclusions = define("backup-exclusions")
	// KeysByAddress means that a node applies link.Keys.ByAddress.
	KeysByAddress = define("keys-by-address")
	// SessionKeys means that a node derives session passwords from the keys in znode.PathSessionKeys.
	SessionKeys = define("session-keys")
	// EncryptedModels means that a node knows order.Blob.Key.
	EncryptedModels = define("encrypted-models")
	// BackupCosigning means that a node can sign a scheduled backup with several keys.
	BackupCosigning = define("backup-cosigning")
)

var floorNames = []string{
	"local-trims", "log-comparison", "step-durations", "mqtt-bridge", "chat-formats", "mqtt-import",
	"share-progress", "step-zones-subjects", "orders", "held-replicas", "suspension", "step-keys",
	"orders-2",
}

// Feature is a format or a protocol that older releases do not support.
type Feature uint8

// Set is a set of features.
type Set uint64

// entry has the names that state a feature in a node's record, and in a broker's registration.
type entry struct {
	record, broker []string
}

// table is indexed by Feature. It does not change after the package's initialization.
var table []entry

func define(name string) Feature {
	names := []string{name}
	return add(entry{record: names, broker: brokerNames(names)})
}

func brokerNames(names []string) (prefixed []string) {
	for _, name := range names {
		prefixed = append(prefixed, "cairn."+name)
	}
	return prefixed
}

func add(e entry) Feature {
	if len(table) == 64 {
		panic("feature: Set has no free bit")
	}
	table = append(table, e)
	return Feature(len(table) - 1)
}

// All returns the features of this release.
func All() Set { return 1<<len(table) - 1 }

// Of returns the set of the given features.
func Of(features ...Feature) (s Set) {
	for _, f := range features {
		s |= 1 << f
	}
	return s
}

// Has reports whether the set contains a feature.
func (s Set) Has(f Feature) bool { return s&Of(f) != 0 }

// Advertised returns the names that a broker of this release lists in its registration.
func Advertised() (names []string) {
	for _, e := range table {
		names = append(names, e.broker...)
	}
	return names
}

// OfBroker returns the features that a broker's registration shows. levels has the minimum and the
// maximum level of each name.
func OfBroker(levels map[string][2]int16) Set {
	missing := func(name string) bool { return levels[name][1] < 1 }
	return matching(func(e entry) bool { return !slices.ContainsFunc(e.broker, missing) })
}

func matching(match func(entry) bool) (s Set) {
	for i, e := range table {
		if match(e) {
			s |= Of(Feature(i))
		}
	}
	return s
}
