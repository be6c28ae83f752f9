// Package broker assembles one Kafka broker. It opens its subpackages from the bottom up, and stops
// them in reverse order. The packages below internal hold the broker's log directories, its
// registration, its coordinators and its route to the controller. None of them knows the Broker.
//
// Requests travel down the layers as function calls:
//
//	kafkaserver → {coordinator, controller, topics, replica} → {group, partition, catalog, settings}
//	            → compact → seglog → {batch, wire}
//
// Each response travels up once, through a callback that only posts a message and never blocks.
//
// The broker accesses the replicated tree through the interface catalog.Tree. It imports nothing
// from the ensemble; package node adapts the ensemble to that interface. The broker owns only the
// goroutines of its subpackages and its timers. It must not make a decision that one of its
// subpackages could make.
package broker
