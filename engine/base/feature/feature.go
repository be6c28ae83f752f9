// Package feature is the one check that all nodes of a cluster support a feature. It lists the
// features, parses the records in which nodes state them, and decides whether a feature may be used.
//
// The package is pure. Package control/features collects its input from the replicated tree.
package feature

import (
	"iter"
	"slices"
)

// The features of this release. To add one, append a line such as
//
//	Example = define("example")
//
// Names are stored in the tree: never change or reuse one.
var (
	// Releases without this package do not name all their features. For those, an entry gives the
	// name in a node's record, and the name in a broker's registration, that imply the feature.
	SecurityPolicy = add(entry{record: "security-policy", broker: "cairn.events"})
	Secrets        = add(entry{record: "security-policy", broker: "cairn.events", rollbackSafe: true})
	FullBackup     = add(entry{record: "security-policy", broker: "cairn.events", rollbackSafe: true})
	Transforms     = add(entry{record: "security-policy", broker: "cairn.events", rollbackSafe: true})
	Events         = add(entry{record: "security-policy", broker: "cairn.events"})
	ShareGroups    = add(entry{record: "share-groups", broker: "share.version", rollbackSafe: true})
	DeadLetters    = add(entry{record: "share-groups", broker: "share.version"})
	MQTT           = add(entry{record: "mqtt", broker: "cairn.mqtt"})
	Schemas        = add(entry{record: "schemas", broker: "cairn.schemas"})
	Fleet          = add(entry{record: "mqtt", broker: "cairn.mqtt", rollbackSafe: true})

	// LocalTrims means that the controller acts on catalog.Trims.
	LocalTrims = define("local-trims")
	// LogComparison means that a broker reports its log ends for elections.
	LogComparison = define("log-comparison")
	// StepDurations means that the steps of a transform can have durations such as 1w and 1d12h.
	StepDurations = define("step-durations")
	// MQTTBridge means that a node keeps the queue of an mqtt-bridge connector.
	MQTTBridge = define("mqtt-bridge")
	// ChatFormats means that a notification target can have the formats discord, google-chat and teams.
	ChatFormats = define("chat-formats")
	// MQTTImport means that a node accepts imported passwords, and reads MQTT ACLs with {client}, with
	// a placeholder inside a level, or with Mosquitto's rules.
	MQTTImport = define("mqtt-import")
	// ShareProgress means that a group can have the setting cairn.share.progress.timeout.ms.
	ShareProgress = define("share-progress")
	// StepZonesAndSubjects means that a window step can follow a time zone, and that a decode step can
	// have a subject.
	StepZonesAndSubjects = define("step-zones-subjects")
	// Orders means that a node runs a fleet's orders, and drives rolling upgrades of the image.
	Orders = define("orders")
	// HeldReplicas means that a leader commits nothing while catalog.Partition.Held is set.
	HeldReplicas = define("held-replicas")
	// Suspension means that a broker and its controller act on catalog.Suspension.
	Suspension = define("suspension")
	// StepKeys means that a jq step can have the setting key_filter.
	StepKeys = define("step-keys")
	// Orders2 means that a node runs the orders of order.Version 2, and knows tolerated.silence.
	Orders2 = define("orders-2")
)

// Feature is a format or a protocol that older releases do not support.
type Feature uint8

// Set is a set of features.
type Set uint64

type entry struct {
	record, broker string
	// rollbackSafe means that older releases ignore the feature's state, so that a node on trial
	// need not be waited for.
	rollbackSafe bool
}

// table is indexed by Feature. It does not change after the package's initialization.
var table []entry

func define(name string) Feature { return add(entry{record: name, broker: "cairn." + name}) }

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

// Advertised yields the names that a broker of this release lists in its registration, with repeats.
func Advertised() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, e := range table {
			if !yield(e.broker) {
				return
			}
		}
	}
}

// Named returns the first feature that a name in a broker's registration implies.
func Named(name string) (f Feature, ok bool) {
	i := slices.IndexFunc(table, func(e entry) bool { return e.broker == name })
	return Feature(i), i >= 0
}

// OfBroker returns the features that a broker's registration shows. levels has the minimum and the
// maximum level of each name.
func OfBroker(levels map[string][2]int16) Set {
	return matching(func(e entry) bool { return levels[e.broker][1] >= 1 })
}

func matching(match func(entry) bool) (s Set) {
	for i, e := range table {
		if match(e) {
			s |= Of(Feature(i))
		}
	}
	return s
}
