// Package share tests share groups (KIP-932) on real nodes: with unchanged clients, against Apache
// Kafka's responses, through kills, over logs with gaps, across releases, and with many workers in
// little memory.
//
//	go test -tags share ./test/suites/share -v -share.seeds 100 -share.kills 30
//
// It installs Java, Kafka's jars and confluent-kafka for Python if they are missing. The memory
// limit needs root. franz-go's own share tests are part of test/suites/conformance.
package share
