// Package node assembles one cairn node from a [Config] and its [Deps]. [Open] starts the
// components in dependency order and passes each one what it needs. [Node.Close] stops them in
// reverse order.
//
// This package only connects components. A feature belongs in its own package in
// engine/services or engine/control, where it owns its state and has no access to the Node.
// engine/hubs_test.go enforces this. The packages nodetest and connecttest run real nodes in tests.
//
// The package runs two goroutines during startup: one waits until the node is ready, and one
// completes the bootstrap of a new cluster.
package node
