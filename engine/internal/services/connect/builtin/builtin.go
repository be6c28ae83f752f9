// Package builtin lists the connector types that cairn includes. It starts no goroutine.
package builtin

import (
	"cairn/engine/internal/services/connect/backups"
	"cairn/engine/internal/services/connect/files"
	"cairn/engine/internal/services/connect/httpsink"
	"cairn/engine/internal/services/connect/journal"
	"cairn/engine/internal/services/connect/mqtt"
	"cairn/engine/internal/services/connect/nodelog"
	"cairn/engine/internal/services/connect/syslog"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/connect/uplink"
	"cairn/engine/internal/services/schemas/lookup"
	"cairn/engine/internal/services/transform"
)

// MQTT is the cluster's own MQTT server.
type MQTT = mqtt.Builtin

// Types returns the connector types, for describing and validating settings.
func Types() []*task.Type { return typesOn(nil, nil, MQTT{}) }

// On returns the function that the runtime of a node calls when it first needs a type.
func On(transforms *transform.Node, cluster backups.Cluster, server MQTT) func() []*task.Type {
	return func() []*task.Type { return typesOn(transforms, cluster, server) }
}

// Mirror describes the link that copies a remote schema registry, or returns nil.
func Mirror(ofType func(string) []task.Peer) *lookup.Mirror { return uplink.Mirror(ofType) }

func typesOn(transforms *transform.Node, cluster backups.Cluster, server MQTT) []*task.Type {
	var types []*task.Type

	// Replication between clusters.
	types = append(types, uplink.Uplink(), uplink.Downlink())

	// Logs.
	types = append(types, syslog.Type(), journal.Type(), files.Type(), nodelog.Type())

	// MQTT and HTTP.
	types = append(types, mqtt.Source(server), mqtt.Sink(server), httpsink.Type())

	// Between this cluster's topics.
	types = append(types, transform.Type(transforms))

	// Scheduled backups.
	types = append(types, backups.Type(cluster))

	return types
}
