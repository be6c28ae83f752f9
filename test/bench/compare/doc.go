// Command compare measures cairn beside Kafka, NATS JetStream, ZooKeeper and an earlier release of
// cairn, with real client libraries, on the machine's disk and on a model of an SD card.
// test/bench/run-compare builds and runs it. docs/develop/benchmarks.md describes the method.
//
// The terms, from large to small:
//   - A row is one load on one kind of disk. rows.go lists all rows.
//   - A system is a server program with a configuration, such as Kafka with flush.messages=1.
//   - A cluster is the running servers of one program. The rows of a scenario share their clusters,
//     so that each JVM is warmed up only once.
//   - A trial applies a row's load to a new topic on one system, and reads the records back.
//
// One trial runs at a time, and the systems of a row take turns. The command ends only the
// processes that it started. It is a separate Go module because librdkafka needs cgo, and because
// cairn must not depend on NATS.
package main
