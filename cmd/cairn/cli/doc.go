// Package cli has what all commands share: exit codes, the printer, contexts, logins, and the
// connections to Kafka, ZooKeeper and a node's HTTP port. A command passes its cobra.Command, whose
// flags select the cluster and the output format.
//
// The package must not import a command group.
package cli
