// Package linkguard detects network faults that heartbeats miss, and writes that make no progress.
// Examples are a link that drops only large packets (an MTU black hole), a link that works in one
// direction, and two followers that cannot reach each other.
//
//  1. Every few seconds, each node exchanges a small and two full-size probes with each other node
//     (probe.go). A healthy cluster does nothing else.
//  2. While a probe is late or writes wait, all nodes send each other small reports every second,
//     and relay them around broken links (report.go). A link counts as faulty only if the reports
//     show that both of its nodes kept running while it failed (peer.go).
//  3. From the same reports, each node computes which nodes must give up their roles, so that the
//     rest is a fully connected majority (verdict.go). A leader whose writes wait while nothing
//     commits gives up its roles too, whatever the cause (stall.go).
//  4. Package diskguard carries out the handover, and the return after the repair. The reports also
//     tell it whether the other voters can replace a node whose disk has stalled.
//  5. After the handover, the other nodes keep resetting their services' connections over the
//     faulty links, so that those clients find the new leaders.
//
// A node that is cut off, even in one direction, needs none of this: it loses its lease and its
// session. The verdict is for the faults during which both ends of a link keep their leases.
//
// Safety does not depend on any of this, because it only drops messages and resets connections.
// The rules are pure (monitor.go). One event loop owns their state, and must never block. Each
// probe in progress has a goroutine.
package linkguard
