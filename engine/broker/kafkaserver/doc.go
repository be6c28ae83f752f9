// Package kafkaserver implements the server side of the Kafka protocol. It splits each connection
// into frames, validates a frame before decoding it, calls the handler for its API, and sends the
// responses in request order. Produced batches are validated here, and decompressed if necessary.
// Fetched records are sent as file ranges (platform/sockio), without being parsed.
//
// The package keeps the wire protocol out of the rest of the broker. It stores no cluster state:
// topics come from the Catalog, records from the Replicas, groups from Groups, and changes go
// through the Controller. Those interfaces are declared here; package broker implements them, and
// tests use fakes.
//
// Each listener has a goroutine that accepts connections, and each connection has two:
//
//   - The reader reads frames and runs the handlers.
//   - The responder sends the responses that complete later, and resumes parked fetches.
//
// A handler responds exactly once, either immediately or later from any goroutine. Other components
// call back into this package on their own goroutines, and those callbacks never block.
//
// The package must not import the ensemble's packages, open files, modify a partition directly, or
// use memory that limits.Kafka does not account for.
//
// Files:
//
//   - One file per API, numbered by its key. table*.go list the supported APIs and versions.
//   - server.go and listeners.go: startup, listeners and shutdown.
//   - conn.go: the two goroutines. intake.go: decoding requests. send.go: sending responses.
//   - request.go: the handlers' view of a request. budget.go and pipeline.go: memory accounting.
//   - login.go: authentication. authorize.go: authorization. quotas.go: client quotas.
//   - deps*.go: the interfaces to other packages.
//   - codes.go and errors.go: the mapping from Go errors to Kafka error codes.
package kafkaserver
