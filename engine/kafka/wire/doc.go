// Package wire implements the framing of the Kafka protocol: request headers, validation of request
// bodies before they are decoded, response frames, and Fetch responses whose records are file
// ranges.
//
// The validation is needed because kmsg, which decodes the messages, trusts its input. A seven-byte
// request that claims 2^32 tagged fields costs kmsg a minute of CPU time. A 10 MiB request that
// claims ten million topics makes it allocate 640 MiB.
//
// Prescan therefore first checks each body against a schema. It makes one pass, allocates nothing,
// and rejects anything that a correct client could not have sent. A body that it accepts decodes in
// linear time, into at most DecodedFactor times its size plus DecodedSlack bytes.
//
// The schema is generated from kmsg's own decoders (go generate; schemagen.go). A test compares
// Prescan with kmsg on random requests of every API and version.
//
// The package does no I/O except for reading frames from an io.Reader that it is given. It has no
// goroutines, no clock, and no locks beyond those in sync.Pool. It must not depend on sockets,
// topics or handlers.
package wire
