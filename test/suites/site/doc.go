// Package site runs a whole site under a seeded schedule of faults. After each fault, package
// ledger checks that no record was lost, repeated or stuck without a finding.
//
// Three secured nodes, each on a loop device, collect MQTT readings, a rotating file and RELP, run
// transforms, store audited conditional events, and feed an uplink and a webhook. They also run
// these services, except in TestWear and with -site.notify:
//
//   - Meters publish to the site's own MQTT server at QoS 2, for a panel and the uplink.
//   - A share group runs jobs. None may return after a confirmed accept.
//   - A second uplink translates Avro, whose schema IDs mean other schemas at the center.
//   - A scheduled backup runs every 5 s. At the end, a spare node restores the last run.
//
// A seed chooses the order of these steps, the nodes, and a link that is down. Each record must
// arrive once, unchanged and in order for its key, except as a step allows:
//
//   - kill-one, kill-all: kill -9. Allowed: the MQTT source repeats readings of this step.
//   - cut-one, cut-all: The page cache is lost. cut-all must take records of the replicated topic
//     and lines of the log file. Allowed: the same. What the cut has destroyed arrives at most
//     once. A file that keeps one line, or less than a quarter of its lines, is read again.
//   - flip: Bits flip in ten topics of one node, and in all replicas of each transform's latest
//     state. Allowed: none.
//   - outage: All links are down until the site reports its backlogs. The other cluster loses its
//     power. Allowed: as for a kill.
//   - full: All disks fill up while the uplink is down. Allowed: as for a kill. The uplink drops
//     this step's records of a bulk topic.
//   - restore: The site is destroyed some time after a full or a scheduled backup, and restored.
//     Allowed: records after the backup are gone. The uplinks, the sink and the share group repeat
//     records from just before it. MQTT sessions end.
//   - hang: One disk stops completing writes, until the other nodes have taken over. Allowed: as
//     for a kill.
//   - storm: 300 clients log in at once, while each node has 20 % of a core. Allowed: none.
//   - memory: The nodes restart with a limit of 96 MiB and an uplink backlog of 12 MiB. The kernel
//     must kill nothing. Allowed: as for a kill.
//   - descriptors: A node restarts with 256 open files, and silent connections take what they can.
//     Allowed: as for a kill.
//   - clock: The clock of a partition's leader is wrong by 30 days or 10 years. Retention must
//     still delete a record that is due. It needs amd64. Allowed: none.
//   - older: After a power cut of the site, one node returns first, with an older copy of its data
//     directory. Allowed: as for a kill.
//   - full-one: Another program fills the disk of the bulk topic's leader. Allowed: as for a kill.
//
// The steps from hang to descriptors run on a second site, which must keep serving during the
// fault. The last three run on a third site, which must serve within 30 s, while doctor on a
// healthy node names the faulty one. Findings must count exactly the dropped records and at least
// the repeated ones, and a fault must explain each finding. Power cuts keep what has reached the
// device; only engine/sim tears writes.
//
// With -site.notify, each fault that needs a person lasts until its notification has arrived, which
// may take two minutes from the finding. The site recovers from kill-all, flip, storm and memory by
// itself.
//
// TestLong has no faults. Nodes with 128 MiB each start as a basic site of the latest release, are
// upgraded under load, and then get the services. Their settings are the defaults, apart from a
// trusted clock, a backup every 30 s, and five-minute ages for internal topics. Package trend
// checks their memory, descriptors, goroutines and internal topics. A log that does not shrink in
// time is reported as skipped, with its rate; the keys that compaction would keep must level off
// nevertheless.
//
// The suite is behind the build tag site, and needs root:
//
//	go test -tags site ./test/suites/site                 # the run without faults, and seed 1
//	go test -tags site ./test/suites/site -site.seeds 20
//	go test -tags site ./test/suites/site -v -run TestWear -site.wear 120   # bytes written, without faults
//	go test -tags site ./test/suites/site -v -run TestLong -site.long 1h -timeout 80m
//
// Each run's goroutine injects the faults and audits. Feeds, links, clients and the webhook have
// their own goroutines, which end with the run.
package site
