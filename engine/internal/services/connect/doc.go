// Package connect is the connector runtime. It stores the connectors' definitions in the replicated
// tree, places their tasks on nodes, runs and restarts them, and reports their status. The connector
// types implement the contract in package task.
package connect
