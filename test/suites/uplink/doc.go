// Package uplink tests the uplink and downlink connectors against Apache Kafka, and measures them
// beside MirrorMaker 2. It needs root, and installs Java and Maven.
//
//	go test -tags uplink ./test/suites/uplink                                                # 2 minutes
//	go test -tags uplink ./test/suites/uplink -run Outage -uplink.full -timeout 30m          # 11 minutes
//	go test -tags uplink ./test/suites/uplink -run '^$' -bench MirrorMaker -timeout 30m      # 5 minutes
//	go test -tags uplink ./test/suites/uplink -run '^$' -bench Baseline -uplink.baseline BIN # 2 minutes
//
// The tests and cairn run in one network namespace, and Kafka in another. Two links join them: the
// tests use a direct one, and the connectors use one whose packets the tests delay or drop.
package uplink
