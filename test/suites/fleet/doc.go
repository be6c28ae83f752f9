// Package fleet tests fleet health, orders and support bundles with real processes. It needs root
// and Java:
//
//	test/check/suite fleet
//
// Sites report to a secured cairn and to Apache Kafka, fail in each way that has a state, and try
// to use each other's topics. TestIdleSite and TestManySites measure the costs over whole
// intervals, so they take minutes; see the flags that begin with -fleet. Tests that need no real
// process, disk or socket belong in cmd/cairn/command/fleet/fleetsim, which has virtual time.
package fleet
