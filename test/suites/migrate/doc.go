// Package migrate moves Apache Kafka 3.9 with ZooKeeper, and Kafka 4, to cairn, and compares both
// sides with Kafka's own tools. Run it with `test/check/suite migrate`.
package migrate
