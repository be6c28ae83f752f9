// Package site runs a whole site under a seeded schedule of faults. After each fault, package ledger
// checks that no record was lost, repeated or stuck without a finding.
//
// Three secured nodes, each on a loop device, collect MQTT readings, a rotating file and RELP, run
// transforms, store audited conditional events, and feed an uplink and a webhook. A seed chooses
// the order of these steps, the nodes, and a link that is down. Each record must arrive once,
// unchanged and in order for its key, except as a step allows:
//
//   - kill-one, kill-all: kill -9. Allowed: the MQTT source repeats readings of this step.
//   - cut-one, cut-all: The page cache is lost. cut-all must take records of the replicated topic
//     and lines of the log file. Allowed: the same. What the cut has destroyed arrives at most
//     once. A file that keeps one line, or less than a quarter of its lines, is read again.
//   - flip: Bits flip in six topics of one node, and in all replicas of each transform's latest
//     state. Allowed: none.
//   - outage: All links are down until the site reports its backlogs. The other cluster loses its
//     power. Allowed: as for a kill.
//   - full: All disks fill up while the uplink is down. Allowed: as for a kill. The uplink drops
//     this step's records of a bulk topic.
//   - restore: The site is destroyed some time after a backup, and restored. Allowed: records after
//     the backup are gone. The uplink and the sink repeat records from just before it.
//   - hang: One disk stops completing writes, until the other nodes have taken over. Allowed: as
//     for a kill.
//   - storm: 300 clients log in at once, while each node has 20 % of a core. Allowed: none.
//   - memory: The nodes restart with a limit of 96 MiB and an uplink backlog of 12 MiB. The kernel
//     must kill nothing. Allowed: as for a kill.
//   - descriptors: A node restarts with 256 open files, and silent connections take what they can.
//     Allowed: as for a kill.
//
// The last four steps run on a second site, which must keep serving during the fault. Findings must
// count exactly the dropped records and at least the repeated ones, and a fault must explain each
// finding. Power cuts keep what has reached the device; only engine/sim tears writes.
//
// With -site.notify, each fault that needs a person lasts until its notification has arrived, which
// may take two minutes from the finding. The site recovers from kill-all, flip, storm and memory by
// itself.
//
// The suite is behind the build tag site, and needs root:
//
//	go test -tags site ./test/site                 # the run without faults, and seed 1
//	go test -tags site ./test/site -site.seeds 20
//	go test -tags site ./test/site -v -run TestWear -site.wear 120   # bytes written, without faults
//
// Each run's goroutine injects the faults and audits. Feeds, links, the webhook and the console have
// their own goroutines, which end with the run.
package site
