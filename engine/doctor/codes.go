package doctor

import (
	"fmt"
	"strings"
	"time"

	"cairn/engine/strain"
)

// Code identifies a kind of finding, and never changes once it is released. Declare each as a
// constant of this type, with a comment for users: docs/reference/findings.md is generated from them.
type Code string

const (
	// The cluster has a security policy but no admin.
	codeAdminMissing Code = "admin-missing"
	// Some authentication methods are refused until the clock is synchronised.
	codeAuthenticationNeedsClock Code = "authentication-needs-clock"
	// The nodes run different builds of cairn.
	codeBuildsDiffer Code = "builds-differ"
	// A CA rotation is in progress, and the old CA is still valid.
	codeCARotating Code = "ca-rotating"
	// The validity dates of client certificates are not checked until the clock is synchronised.
	codeCertificateDatesUnchecked Code = "certificate-dates-unchecked"
	// The server's TLS certificate has expired.
	codeCertificateExpired Code = "certificate-expired"
	// The server's TLS certificate expires within 30 days.
	codeCertificateExpiring Code = "certificate-expiring"
	// Users have no client certificate from the new CA yet.
	codeCertificatesFromOldCA Code = "certificates-from-old-ca"
	// Passed: the clock is synchronised or trusted.
	codeClockSynchronised Code = "clock-synchronised"
	// The kernel does not report the clock as synchronised.
	codeClockUnsynchronised Code = "clock-unsynchronised"
	// The clock shows an implausible date. Retention by time is suspended unless the node knows the
	// cluster's time.
	codeClockWrong Code = "clock-wrong"
	// A node has repaired corrupt files, and nothing was lost.
	codeCorruptionRepaired Code = "corruption-repaired"
	// A node has more corrupt files than are shown. `cairn scrub --status` lists all.
	codeCorruptionUnlisted Code = "corruption-unlisted"
	// A file is corrupt, and is not repaired yet.
	codeDataCorrupt Code = "data-corrupt"
	// Corrupt records had no intact copy, or a node became leader without records that may have been
	// acknowledged. `cairn scrub --accept-loss` clears this.
	codeDataLost Code = "data-lost"
	// The disk image has no driver or firmware for a device.
	codeDeviceUnsupported Code = "device-unsupported"
	// A stalled disk works again, and its node waits for a backoff period before it rejoins.
	codeDiskRecovering Code = "disk-recovering"
	// An fsync takes long, which delays every acknowledged write.
	codeDiskSlow Code = "disk-slow"
	// A disk is full or nearly full.
	codeDiskSpaceLow Code = "disk-space-low"
	// A disk has not completed an operation within disk-timeout. Its node gives up its roles if other
	// nodes can take them over.
	codeDiskStalled Code = "disk-stalled"
	// `cairn.flash.life.years` is set, but a log directory's disk is rotating, virtual or not visible.
	codeFlashLifeIgnored Code = "flash-life-ignored"
	// A device is written too fast to last for `cairn.flash.life.years`.
	codeFlashLifeMissed Code = "flash-life-missed"
	// A flash device is near the end of its life.
	codeFlashWorn Code = "flash-worn"
	// A flash device would wear out within five years at the current write rate.
	codeFlashWriteRate Code = "flash-write-rate"
	// A key index is being built, so conditional appends and `cairn get` are delayed.
	codeKeyIndexBuilding Code = "key-index-building"
	// A key index cannot be updated, so conditional appends and `cairn get` fail.
	codeKeyIndexFailing Code = "key-index-failing"
	// At least 80 % of a limit is in use. The finding is bad if requests are refused, or are about
	// to be.
	codeLimitUsage Code = "limit-usage"
	// A key store or an OAuth setting keeps clients from connecting or authenticating.
	codeListenerFailing Code = "listener-failing"
	// A key store or an OAuth setting needs attention.
	codeListenerWarning Code = "listener-warning"
	// Passed: all listeners that are open to the network require authentication.
	codeListenersAuthenticated Code = "listeners-authenticated"
	// Passed: the node accepts clients only from its own machine.
	codeListenersLocal Code = "listeners-local"
	// Listeners are open to the network without authentication.
	codeListenersUnauthenticated Code = "listeners-unauthenticated"
	// A node cannot use a log directory.
	codeLogDirectoryFailed Code = "log-directory-failed"
	// Nodes of a cluster on several machines advertise only loopback addresses to Kafka clients.
	codeLoopbackAdvertised Code = "loopback-advertised"
	// The machine is short of memory.
	codeMemoryLow Code = "memory-low"
	// A node's replicas are moving to other nodes.
	codeNodeDraining Code = "node-draining"
	// The node has had a fatal error, and must be restarted.
	codeNodeFailed Code = "node-failed"
	// A node is joining, and does not vote yet.
	codeNodeJoining Code = "node-joining"
	// A node is more than 1,000 raft log entries behind.
	codeNodeLagging Code = "node-lagging"
	// A configured node has not joined the ensemble.
	codeNodeNotJoined Code = "node-not-joined"
	// The node is not serving clients.
	codeNodeNotServing Code = "node-not-serving"
	// The port for traffic between nodes does not require authentication.
	codeNodePortUnauthenticated Code = "node-port-unauthenticated"
	// Passed: the node is serving clients.
	codeNodeServing Code = "node-serving"
	// A node is unreachable from the leader.
	codeNodeUnreachable Code = "node-unreachable"
	// Nodes respond slowly, so the timeouts that detect a failed node are extended.
	codeNodesSlow Code = "nodes-slow"
	// Partitions have no leader until corruption is repaired.
	codePartitionsCorrupt Code = "partitions-corrupt"
	// Passed: every partition has a leader, and all its replicas are in sync.
	codePartitionsInSync Code = "partitions-in-sync"
	// Partitions have no leader, so reads and writes fail.
	codePartitionsLeaderless Code = "partitions-leaderless"
	// Partitions have no leader, because no disk with a complete copy is available.
	codePartitionsLost Code = "partitions-lost"
	// The nodes of the partitions without a leader must be started, or given up.
	codePartitionsNeedNodes Code = "partitions-need-nodes"
	// Partitions have fewer in-sync replicas than `min.insync.replicas`.
	codePartitionsUnderMinISR Code = "partitions-under-min-isr"
	// Partitions have fewer in-sync replicas than their replication factor.
	codePartitionsUnderReplicated Code = "partitions-under-replicated"
	// The security policy is in its transition period, and does not protect the cluster yet.
	codePolicyInTransition Code = "policy-in-transition"
	// A node does not confirm the security policy.
	codePolicyUnconfirmed Code = "policy-unconfirmed"
	// A node replicates more producer state than fits in its memory, so retries may cause
	// duplicates.
	codeProducerStateEvicted Code = "producer-state-evicted"
	// Writes stop if one more voter fails.
	codeQuorumAtMinimum Code = "quorum-at-minimum"
	// The cluster has no leader, and cannot accept writes.
	codeQuorumLost Code = "quorum-lost"
	// Passed: the cluster tolerates the failure of a voter.
	codeQuorumRedundant Code = "quorum-redundant"
	// The disk of the raft log is full or nearly full, so writes of znodes are limited or refused.
	codeRaftDiskFull Code = "raft-disk-full"
	// Automatic rebalancing is paused.
	codeRebalancingPaused Code = "rebalancing-paused"
	// A node cannot serve some of its replicas.
	codeReplicasOffline Code = "replicas-offline"
	// A restore is in progress or was interrupted, so Kafka clients are refused.
	codeRestoreIncomplete Code = "restore-incomplete"
	// Some nodes lack a protection that others have.
	codeSecurityDiffers Code = "security-differs"
	// A setting of the node has no effect.
	codeSettingIgnored Code = "setting-ignored"
	// An important setting is configured, but not applied.
	codeSettingNotApplied Code = "setting-not-applied"
	// Only one of several nodes is a voter.
	codeSingleVoter Code = "single-voter"
	// The last snapshot of the znodes has failed.
	codeSnapshotFailed Code = "snapshot-failed"
	// The machine is at or near thermal throttling.
	codeTemperatureHigh Code = "temperature-high"
	// A node with an older release would ignore `cairn.append` or `cairn.audit`.
	codeTopicFeatureUnsupported Code = "topic-feature-unsupported"
	// A setting of some topics has no effect.
	codeTopicSettingIgnored Code = "topic-setting-ignored"
	// Topics have `cairn.durability=replicated`, so a power cut can lose acknowledged records.
	codeTopicsUnflushed Code = "topics-unflushed"
	// Hanging transactions block `read_committed` consumers.
	codeTransactionsHanging Code = "transactions-hanging"
	// Transactions have been open for over a minute.
	codeTransactionsLong Code = "transactions-long"
	// Topics allow unclean leader elections, which can lose acknowledged records.
	codeUncleanElectionEnabled Code = "unclean-election-enabled"
	// The board reports undervoltage.
	codeVoltageLow Code = "voltage-low"
	// A node has `skipACL=yes`, although the security policy requires ACLs.
	codeZnodeACLsSkipped Code = "znode-acls-skipped"
	// The node's znodes differ from those of the other nodes, and are being resynchronised.
	codeZnodesDiffer Code = "znodes-differ"
)

var needCodes = map[strain.Need]Code{
	strain.Space: codeDiskSpaceLow, strain.Speed: codeDiskSlow, strain.Memory: codeMemoryLow,
	strain.Temperature: codeTemperatureHigh, strain.Endurance: codeFlashWorn, strain.Voltage: codeVoltageLow,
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
