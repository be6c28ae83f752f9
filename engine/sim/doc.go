// Package sim runs several whole nodes and their clients in one process, under one seed. The nodes
// are the shipped code, made by the constructor that the binary calls. The clock is virtual. The
// seed decides what the network, the disks and the clients do. The package consists of tests only.
//
// There are three kinds of run:
//
//   - TestSeeds runs nodes without a broker, and ZooKeeper clients. Package history judges what the
//     clients saw.
//   - TestBrokers runs nodes with a broker. Its clients are idempotent and transactional producers,
//     consumers that commit their offsets, a reader of committed records, and an admin that moves
//     partitions. kafkatruth_test.go says what must hold. In every third seed nodes also stay away
//     for longer than delete.retention.ms, and no deleted or aborted record may return in a compacted
//     topic (kafkaoutage_test.go). Other seeds flip bits in files (logflips_test.go,
//     ownflips_test.go), or have a small budget for client state (clientstate_test.go).
//   - TestFounding runs nodes that know a secret and how many they are. They found a cluster, under TLS,
//     while connections fail and power is lost. Then it goes on as TestSeeds does.
//
// # Why a seed replays exactly
//
// One goroutine takes every step, and takes one at a time. A step is a turn of an owner or a
// client, a fault, or the arrival of a message or a frame. Five things keep the order fixed:
//
//   - mailbox.Scheduler drives all owners.
//   - Connections, and callers that wait for another node, have goroutines of their own. They run
//     in a testing/synctest bubble; after each step, the world waits until all of them are idle
//     again.
//   - A step wakes only one of these goroutines, or several whose order makes no difference.
//   - They do not run during a step: TestMain sets one processor.
//   - Garbage is collected between steps only.
//
// # What is not the shipped code
//
//   - The link between nodes (link_test.go) loses, holds and delays messages as the seed says, but
//     keeps the promises of link.Link.
//   - The clients speak the protocols' frames and record what they see.
//   - The raft log is stored in real files. All other files are in memory (disks_test.go).
//
// A node that is killed keeps everything that it had written, and restarts from a copy of it. A
// node whose power is cut loses what was not flushed (raftlog/powercut, vfs.Mem). Afterwards the
// world closes what is left of the old process; nothing from it reaches anybody.
//
// # How to run it
//
//	go test ./engine/sim                          the short form, a part of make test
//	go test ./engine/sim -run TestSeeds -sim.seeds=500 -sim.from=1 -sim.seconds=20
//	go test ./engine/sim -run TestFounding -sim.seeds=200 -sim.seconds=2
//	test/check/sim 1000 60                        TestBrokers on all processors: make sim-long
package sim
