// Package sim is a deterministic simulation of several complete nodes and their clients in one
// process. The nodes run the production code, built by the same constructor as in the binary. The
// clock is virtual, and one seed determines the behavior of the network, the disks and the clients.
// The package contains only tests.
//
// There are these kinds of run:
//
//   - TestSeeds runs nodes without a broker, with ZooKeeper clients. Package history checks what
//     the clients observed.
//   - TestBrokers runs nodes with a broker. Its clients are idempotent and transactional producers,
//     consumers that commit offsets, a read_committed consumer, and an admin client that reassigns
//     partitions. kafkatruth_test.go holds the invariants. In every third seed, nodes also stay
//     offline for longer than delete.retention.ms, and no deleted or aborted record may reappear in
//     a compacted topic (kafkaoutage_test.go). Other seeds flip bits in files (logflips_test.go,
//     ownflips_test.go), or use a small budget for client state (clientstate_test.go).
//   - TestJournal is TestBrokers with frequent power cuts, also in the middle of a sync and of a
//     replay. In both, the commit journal has only a few blocks (journal_test.go), and each power
//     cut is followed by a check that the node has kept what it had flushed (recovery_test.go).
//   - TestOrdinaryUse is TestBrokers with consumer groups, fetch sessions, acks=1, changing topics
//     and a witness (ordinary_test.go).
//   - TestShareGroups is TestBrokers with the workers of a share group (kafkashare_test.go).
//   - TestFounding starts nodes that know only a join secret and the expected cluster size. They
//     bootstrap a cluster over TLS while connections fail and power is cut. The run then continues
//     like TestSeeds.
//   - TestMQTT has MQTT devices on all nodes, and cuts the power right after acknowledgements.
//   - TestProgress has clients of both protocols, and one lasting fault: a stalled disk, a starved
//     node, or slowness of all nodes. No service may stop for longer than outageMax meanwhile.
//   - TestSingleFault gives one of three nodes older files, a wrong clock, too little space, a
//     wrong MTU or one-way links, and cuts the power of the whole site (singlefault_test.go). Every
//     deletion must be justified (singledeletion_test.go), and doctor must name that node.
//   - TestOrdinaryLife has the same rules for a machine that never returns or is replaced, a closed
//     node port, a slow disk and a lossy cable (life_test.go).
//
// # Why a seed replays exactly
//
// A single goroutine executes the simulation one step at a time. A step is one run of a mailbox
// owner or a client, a fault, or the delivery of a message or frame. Five things keep the order of
// steps fixed:
//
//   - mailbox.Scheduler drives all mailbox owners.
//   - Connections, and callers that wait for another node, have their own goroutines. These run in
//     a testing/synctest bubble, and after each step the simulation waits until all of them are
//     blocked again.
//   - An overlay of the runtime (test/internal/replay) fixes the order of these goroutines, and
//     that of maps, select cases and timers. Plain go test lacks it, and does not check replay.
//   - These goroutines cannot run during a step, because TestMain sets GOMAXPROCS to 1.
//   - Garbage collection runs only between steps.
//
// # What differs from production
//
//   - The inter-node link is simulated (link_test.go). It drops, holds and delays messages
//     according to the seed, but keeps the guarantees of link.Link.
//   - The clients are test code that speaks the wire protocols and records what it observes.
//   - The raft log is stored in real files. All other files are in memory (timetest.Disks).
//   - A stalled disk holds back background jobs, but never blocks an event loop (slow_test.go).
//
// A killed node keeps everything that it has written, and restarts from a copy of its files. A node
// whose power is cut loses what it had not flushed (raftlog/powercut, vfs.Mem). The simulation then
// shuts down the remains of the old process, and discards any output from it.
//
// # How to run it
//
//	go test -short ./engine/sim            the short form, without exact replay
//	test/check/sim 1000 60                 1,000 seeds of TestBrokers with 60 s of faults
//	test/check/sim 1 8 44 TestOrdinaryUse  seed 44 of another workload
//	test/check/sim --replay 10 4 1 all     ten seeds of each workload, each twice
package sim
