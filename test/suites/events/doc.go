// Package events is the suite for event sourcing, on real processes: audit trails, racing writers
// of conditional appends in three clients, and the tutorial docs/start/tutorial-account.md.
//
//	go test -tags events -count=1 ./test/suites/events
//
// It installs Java, Kafka's jars and confluent-kafka for Python if they are missing.
package events
