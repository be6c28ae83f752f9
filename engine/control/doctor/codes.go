package doctor

import (
	"fmt"
	"strings"
	"time"

	"cairn/engine/base/pressure"
)

// Code identifies a kind of finding, and never changes once it is released. Declare each as a
// constant of this type, with a comment for users: docs/reference/findings.md is generated from them.
type Code string

const (
	// An upgraded cluster has inherited anonymous access, so other machines can connect without a
	// login. It is bad after a week. Run `cairn security access end` or `cairn security access
	// confirm`. Grade: note or bad.
	codeAccessInherited Code = "access-inherited"
	// The cluster has a security policy but no admin. Grade: bad.
	codeAdminMissing Code = "admin-missing"
	// Some authentication methods are refused until the clock is synchronised. Grade: bad.
	codeAuthenticationNeedsClock Code = "authentication-needs-clock"
	// The nodes run different builds of cairn. Grade: note.
	codeBuildsDiffer Code = "builds-differ"
	// A CA rotation is in progress, and the old CA is still valid. It is bad after 30 days.
	// Grade: note or bad.
	codeCARotating Code = "ca-rotating"
	// Until the clock is synchronised, a client certificate counts as expired only if it had
	// expired by the last verified time, or by the date of this build. Grade: note.
	codeCertificateDatesUnchecked Code = "certificate-dates-unchecked"
	// The node's TLS certificate has expired. Grade: bad.
	codeCertificateExpired Code = "certificate-expired"
	// The node's TLS certificate expires within 30 days. Grade: note.
	codeCertificateExpiring Code = "certificate-expiring"
	// Users have no client certificate from the new CA yet. Grade: note.
	codeCertificatesFromOldCA Code = "certificates-from-old-ca"
	// Passed: the clock is synchronised or trusted. Grade: ok.
	codeClockSynchronised Code = "clock-synchronised"
	// The kernel does not report the clock as synchronised. Grade: note.
	codeClockUnsynchronised Code = "clock-unsynchronised"
	// The clock shows an implausible date. It is bad if no node knows the date, because
	// timestamps are then wrong. Grade: note or bad.
	codeClockWrong Code = "clock-wrong"
	// A connector, such as a syslog source, accepts records from the network without
	// authentication. Grade: note.
	codeConnectorPortUnauthenticated Code = "connector-port-unauthenticated"
	// A node has repaired corrupt files, and nothing was lost. Grade: note.
	codeCorruptionRepaired Code = "corruption-repaired"
	// A node has more corrupt files than are shown. `cairn scrub --status` lists all. Grade: bad.
	codeCorruptionUnlisted Code = "corruption-unlisted"
	// A file is corrupt, and is not repaired yet. Grade: bad.
	codeDataCorrupt Code = "data-corrupt"
	// Corrupt records had no intact copy, or a node became leader without records that may have
	// been acknowledged. `cairn scrub --accept-loss` clears this. Grade: bad.
	codeDataLost Code = "data-lost"
	// The disk image has no driver or firmware for a device. Grade: note.
	codeDeviceUnsupported Code = "device-unsupported"
	// A stalled disk works again, and its node waits for a backoff period before it rejoins.
	// Grade: note.
	codeDiskRecovering Code = "disk-recovering"
	// An fsync takes long, which delays every acknowledged write. Grade: note.
	codeDiskSlow Code = "disk-slow"
	// A disk is full or nearly full. It is bad from 95 % on. Grade: note or bad.
	codeDiskSpaceLow Code = "disk-space-low"
	// A disk has not completed an operation within disk-timeout. Its node gives up its roles if
	// other nodes can take them over. Grade: bad.
	codeDiskStalled Code = "disk-stalled"
	// `cairn.flash.life.years` is set, but a log directory's disk is rotating, virtual or not
	// visible. Grade: note.
	codeFlashLifeIgnored Code = "flash-life-ignored"
	// A device is written too fast to last for `cairn.flash.life.years`. It is bad after a day.
	// Grade: note or bad.
	codeFlashLifeMissed Code = "flash-life-missed"
	// A flash device is near the end of its life. It is bad once the device may fail at any time.
	// Grade: note or bad.
	codeFlashWorn Code = "flash-worn"
	// A flash device would wear out within five years at the current write rate. Grade: note.
	codeFlashWriteRate Code = "flash-write-rate"
	// A key index is being built, so conditional appends and `cairn get` are delayed. It is bad
	// after an hour. Grade: note or bad.
	codeKeyIndexBuilding Code = "key-index-building"
	// A key index cannot be updated, so conditional appends and `cairn get` fail. Grade: bad.
	codeKeyIndexFailing Code = "key-index-failing"
	// At least 80 % of a limit is in use. The finding is bad if requests are refused, or are about
	// to be. Grade: note or bad.
	codeLimitUsage Code = "limit-usage"
	// A key store or an OAuth setting keeps clients from connecting or authenticating. Grade: bad.
	codeListenerFailing Code = "listener-failing"
	// A key store or an OAuth setting needs attention. Grade: note.
	codeListenerWarning Code = "listener-warning"
	// Passed: all listeners that are open to the network require authentication. Grade: ok.
	codeListenersAuthenticated Code = "listeners-authenticated"
	// Passed: the node accepts clients only from its own machine. Grade: ok.
	codeListenersLocal Code = "listeners-local"
	// Listeners are open to the network without authentication. Grade: note.
	codeListenersUnauthenticated Code = "listeners-unauthenticated"
	// In the last ten minutes, other nodes have refused a Kafka client on a node's machine for a
	// minute or longer, because it lacks TLS and a login. Grade: bad.
	codeLocalClientRefused Code = "local-client-refused"
	// A node cannot use a log directory. Grade: bad.
	codeLogDirectoryFailed Code = "log-directory-failed"
	// Nodes of a cluster on several machines advertise only loopback addresses to Kafka clients.
	// Grade: bad.
	codeLoopbackAdvertised Code = "loopback-advertised"
	// The machine is short of memory. It is bad when the kernel's OOM killer is about to act.
	// Grade: note or bad.
	codeMemoryLow Code = "memory-low"
	// A node's replicas are moving to other nodes. It is bad after a day. Grade: note or bad.
	codeNodeDraining Code = "node-draining"
	// The node has had a fatal error, and must be restarted. Grade: bad.
	codeNodeFailed Code = "node-failed"
	// A node is joining, and does not vote yet. It is bad after an hour. Grade: note or bad.
	codeNodeJoining Code = "node-joining"
	// A node is more than 1,000 raft log entries behind. It is bad after an hour.
	// Grade: note or bad.
	codeNodeLagging Code = "node-lagging"
	// A configured node has not joined the cluster. It is bad after an hour. Grade: note or bad.
	codeNodeNotJoined Code = "node-not-joined"
	// The node is not serving clients. Grade: bad.
	codeNodeNotServing Code = "node-not-serving"
	// The port for traffic between nodes does not require authentication. It is bad under a security
	// policy. Grade: note or bad.
	codeNodePortUnauthenticated Code = "node-port-unauthenticated"
	// Passed: the node is serving clients. Grade: ok.
	codeNodeServing Code = "node-serving"
	// A node is unreachable from the leader. Grade: bad.
	codeNodeUnreachable Code = "node-unreachable"
	// Nodes respond slowly, so the timeouts that detect a failed node are extended. Grade: note.
	codeNodesSlow Code = "nodes-slow"
	// Partitions have no leader until corruption is repaired. Grade: bad.
	codePartitionsCorrupt Code = "partitions-corrupt"
	// Passed: every partition has a leader, and all its replicas are in sync. Grade: ok.
	codePartitionsInSync Code = "partitions-in-sync"
	// Partitions have no leader, so reads and writes fail. Grade: bad.
	codePartitionsLeaderless Code = "partitions-leaderless"
	// Partitions have no leader, because no disk with a complete copy is available. Grade: bad.
	codePartitionsLost Code = "partitions-lost"
	// Partitions have no leader because their nodes are offline. Start those nodes or, if they are
	// lost for good, run `cairn topic recover`. Grade: note.
	codePartitionsNeedNodes Code = "partitions-need-nodes"
	// Partitions have fewer in-sync replicas than `min.insync.replicas`. Grade: bad.
	codePartitionsUnderMinISR Code = "partitions-under-min-isr"
	// Partitions have fewer in-sync replicas than their replication factor. It is bad after an
	// hour. Grade: note or bad.
	codePartitionsUnderReplicated Code = "partitions-under-replicated"
	// The security policy is in its transition period, and does not protect the cluster yet. It is
	// bad after a week. Grade: note or bad.
	codePolicyInTransition Code = "policy-in-transition"
	// A node does not confirm the security policy. Grade: bad.
	codePolicyUnconfirmed Code = "policy-unconfirmed"
	// A node replicates more producer state than fits in its memory, so retries may cause
	// duplicates. Grade: bad.
	codeProducerStateEvicted Code = "producer-state-evicted"
	// Writes stop if one more voter fails. Grade: note.
	codeQuorumAtMinimum Code = "quorum-at-minimum"
	// The cluster has no leader, and cannot accept writes. Grade: bad.
	codeQuorumLost Code = "quorum-lost"
	// Passed: the cluster tolerates the failure of a voter. Grade: ok.
	codeQuorumRedundant Code = "quorum-redundant"
	// The disk of the raft log is full or nearly full, so writes of znodes are limited or refused.
	// Grade: bad.
	codeRaftDiskFull Code = "raft-disk-full"
	// Automatic rebalancing is paused. Grade: note.
	codeRebalancingPaused Code = "rebalancing-paused"
	// A node cannot serve some of its replicas. Grade: bad.
	codeReplicasOffline Code = "replicas-offline"
	// A restore is in progress or was interrupted, so Kafka clients are refused. Grade: bad.
	codeRestoreIncomplete Code = "restore-incomplete"
	// Some nodes lack a protection that others have. Grade: bad.
	codeSecurityDiffers Code = "security-differs"
	// A setting of the node has no effect. Grade: note.
	codeSettingIgnored Code = "setting-ignored"
	// An important setting is configured, but not applied. Grade: bad.
	codeSettingNotApplied Code = "setting-not-applied"
	// Only one of several nodes is a voter. Grade: note.
	codeSingleVoter Code = "single-voter"
	// The last snapshot of the znodes has failed. Grade: bad.
	codeSnapshotFailed Code = "snapshot-failed"
	// The machine is at or near thermal throttling. It is bad while the machine is throttled.
	// Grade: note or bad.
	codeTemperatureHigh Code = "temperature-high"
	// A running node is refused, because its release is too old to share a cluster with this one.
	// Grade: bad.
	codeReleaseTooOld Code = "release-too-old"
	// Conditional topics with several partitions have no `cairn.key.partitioner`, so writers with
	// different partitioners can each create the same key. Grade: note.
	codeKeyPartitionerUnset Code = "key-partitioner-unset"
	// A setting of some topics has no effect. Grade: note.
	codeTopicSettingIgnored Code = "topic-setting-ignored"
	// Topics have `cairn.durability=replicated`, so a power cut can lose acknowledged records.
	// Grade: note.
	codeTopicsUnflushed Code = "topics-unflushed"
	// Hanging transactions block `read_committed` consumers. Grade: bad.
	codeTransactionsHanging Code = "transactions-hanging"
	// Transactions have been open for over a minute. Grade: note.
	codeTransactionsLong Code = "transactions-long"
	// Topics allow unclean leader elections, which can lose acknowledged records. Grade: note.
	codeUncleanElectionEnabled Code = "unclean-election-enabled"
	// The board reports undervoltage. Grade: bad.
	codeVoltageLow Code = "voltage-low"
	// A node has `skipACL=yes`, although the security policy requires ACLs. Grade: bad.
	codeZnodeACLsSkipped Code = "znode-acls-skipped"
	// The node's znodes differ from those of the other nodes, and are being resynchronised.
	// Grade: bad.
	codeZnodesDiffer Code = "znodes-differ"
)

var needCodes = map[pressure.Need]Code{
	pressure.Space: codeDiskSpaceLow, pressure.Speed: codeDiskSlow, pressure.Memory: codeMemoryLow,
	pressure.Temperature: codeTemperatureHigh, pressure.Endurance: codeFlashWorn, pressure.Voltage: codeVoltageLow,
}

// badAfter has the notes that mean a missing protection once they have lasted for some time.
var badAfter = map[Code]time.Duration{
	codeNodeNotJoined: Transient, codeNodeJoining: Transient, codeNodeLagging: Transient,
	codePartitionsUnderReplicated: Transient, codeReplicasWithoutNode: Transient, codeKeyIndexBuilding: Transient,
	codeReplicasIncomplete: Deliberate, codeFlashLifeMissed: Deliberate, codeNodeDraining: Deliberate,
	codePolicyInTransition: 7 * Deliberate, codeCARotating: 30 * Deliberate,
}

// wholeCluster is the subject of a finding that is not about one node.
const wholeCluster = "cluster"

// about returns the subject for a node, or for a part of it.
func about[ID int32 | uint64](node ID, part ...string) string {
	return strings.Join(append([]string{"node", fmt.Sprint(node)}, part...), "/")
}
