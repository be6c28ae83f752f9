// Command access shows that what stands between clients holds: logins and certificates against
// strangers, quotas against clients that want too much, and all of it while nodes end and start.
//
// Each part starts nodes of its own on loopback. What disturbs is a process of its own, with the
// least priority: on other machines it would not take this one's processors. How long another
// client waits is measured with it and without, turn by turn in the same run.
//
//   - node.go: nodes with users and listeners
//   - turns.go: how long a client waits
//   - strangers.go: who must not get in
//   - crowd.go: many of those, in their own process
//   - greedy.go: quotas, and taker.go: clients that take all that they get
//   - certificates.go: some that count, and some that do not
//   - secrets.go: where passwords must not be
//   - changes.go and upgrade.go: nodes that end, and start again, or as a newer build
//   - accounts.go: what a cluster knows of clients, and witness.go: those who log in meanwhile
//   - leave.go: a user who is deleted while connected in every way
package main
