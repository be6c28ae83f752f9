// Package remote sends the fetcher's requests to brokers on other nodes, using the Kafka protocol.
// Each request is a follower Fetch in an incremental fetch session (KIP-227), so that unchanged
// partitions are not listed again. The connections run over the link between the nodes.
//
// The package runs two goroutines per connection: one dials and writes, the other reads. Replicas
// outside the ISR use a second connection to the same broker. The goroutines exit when the
// connection has been idle for a while, or on Close.
//
// The package must not decide what to fetch, and must not retry: it returns errors to the fetcher.
package remote
