// Package link is the transport between the nodes of a cluster. It identifies nodes by id and
// address. Each package that uses it registers a Handler under a protocol number, and the link
// treats that package's payloads as opaque bytes.
//
// There are four ways to communicate with another node:
//
//   - Send queues a one-way message on a lane. Each protocol has two lanes to each peer: an urgent
//     lane, whose messages never wait behind bulk traffic, and a bulk lane.
//   - Stream sends a large payload on a dedicated connection.
//   - Request sends one request and waits for the response, also without a free descriptor
//     (tunnel.go).
//   - Open returns a dedicated connection (a pipe) on which the caller speaks its own protocol.
//
// A lane is an outgoing connection with a bounded queue. It delivers messages in order. A message
// is dropped if the queue is full or the connection is down, and may be lost if the connection
// breaks. The link then calls Handler.Lost.
//
// Lanes send heartbeats, called probes. Raft's urgent lane is probed often enough to detect a
// network partition, one-way or two-way, within an election timeout; TCP alone would take much
// longer. Detection takes longer if recent round trips were slow. The link then resets all lanes to
// that peer, so the peer learns of a one-way partition immediately if the reset reaches it. Lanes
// that carry no messages are probed less often, the more so in a large cluster (prober.go). A peer
// whose kernel acknowledges the probes is slow, not partitioned, and gets at least five seconds to
// respond. On a busy lane, the kernel's acknowledgements of messages replace most probes.
//
// Connections use plaintext TCP until SetKeys requires keys. From then on they use mutual TLS, and
// each node authenticates with its own key (secure.go), or with its listed address (byaddress.go).
//
// Nodes of a release that is too old for this one are refused in both directions (floor.go).
//
// The package owns these goroutines:
//
//   - one per lane that dials and writes;
//   - one per lane that reads probe responses;
//   - one that dials a spare connection while a lane's probes are unanswered;
//   - one per incoming connection.
//
// The link must not retry, reorder or store messages, and must know nothing about raft messages.
package link
