// Package kafkaadmin has the rules of Kafka administration that the command line and the HTTP API
// share: groups with their lag and resets, the choice of replicas for a new replication factor, and
// the search for hanging transactions. It uses only the Kafka protocol, so it also works against
// Apache Kafka.
//
// An error that a broker reports wraps its [kerr.Error]. No goroutine outlives a call.
package kafkaadmin

// brokerError is a Kafka error with a message in place of the code's generic description.
type brokerError struct {
	message string
	code    error
}

func (e *brokerError) Error() string { return e.message }
func (e *brokerError) Unwrap() error { return e.code }
