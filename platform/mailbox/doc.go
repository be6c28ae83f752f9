// Package mailbox is a small actor library. Each piece of mutable state has one owner, which
// consists of a bounded message queue and a Step function. Only Step changes the state. The
// goroutines and timers of all owners live in this package. There are two runtimes:
//
//   - Threads, for production: each owner has a goroutine.
//   - Scheduler, for tests: one seeded scheduler runs all owners on the caller's goroutine with a
//     virtual clock, so that a run can be repeated exactly.
//
// An owner never blocks on another owner: it sends a message, and the response arrives later as
// another message. Work that must block, such as a flush or a dial, goes through Runtime.Spawn. The
// package must not depend on the meaning of messages.
package mailbox
