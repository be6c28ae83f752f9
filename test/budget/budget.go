// Package budget lists the sizes and speeds that cairn must stay within. Suites and benchmarks take
// them from here, so that a change of a budget is visible as such. A megabyte has 10^6 bytes.
//
// Sizes always apply. Speeds apply only if Enforced, because they depend on the machine and its load.
package budget

import (
	"time"
)

const (
	// BinaryMB is the size of the stripped binary that points to a careless dependency.
	BinaryMB = 60
	// ImageMB is the size of a compressed disk image. test/suites/image/twice reads the next line.
	ImageMB = 60
	// ImageMemoryMiB is the memory in which an image boots, and ImageDirectMemoryMiB that without UEFI.
	ImageMemoryMiB       = 256
	ImageDirectMemoryMiB = 192
	// IdleAnonymousMB is the anonymous memory of an idle node without services.
	IdleAnonymousMB = 12
	// IdleResidentMB is the resident memory of that node, which includes pages of the binary.
	IdleResidentMB = 25
	// IdlePeakResidentMB is the highest sample of it in the suite small.
	IdlePeakResidentMB = 30
	// IdleWrittenKB is what that node writes to its disk in a minute.
	IdleWrittenKB = 4
)

// The suite fleet.
const (
	FleetCentreMB   = 200             // the resident memory of a centre with 1,000 sites
	FleetCentreCPU  = 0.02            // the share of a core that it uses; a speed
	FleetMonthMB    = 30              // what an idle site sends and receives in 31 days, with IP headers
	FleetSilenceMax = 7 * time.Minute // from a site's last report to the centre's finding
)

// MQTTClientKB limits the anonymous memory of a connected client with one subscription.
const MQTTClientKB = 12

// The targets of test/bench/run-mqtt. Each ratio divides cairn's figure by another from the same run.
const (
	MQTTCPUOfMosquitto     = 0.5
	MQTTCPUOfNATS          = 0.35
	MQTTRateOfMosquitto    = 2
	MQTTRateOfFlushingNATS = 20
	MQTTMemoryOfNATS       = 0.3
	MQTTAbsentCPU          = 1.1 // with 5,000 absent sessions, to without
	// The wear at 50 messages a second, to that of a Kafka producer.
	MQTTWearQoS0, MQTTWearQoS1 = 0.25, 1.25
	// MQTTRecordingWear limits the bytes written per byte that 200 sensors publish at QoS 0.
	MQTTRecordingWear = 3
)

// The speeds of the suites access and security.
const (
	// DisturbedRatio limits a client's 99th percentile beside a flood or a throttled client, as a
	// multiple of that without. The suite machines uses it too.
	DisturbedRatio = 2
	// DisturbedSlack is what scheduling adds, because the flood runs on the node's own CPUs.
	DisturbedSlack = 2 * time.Millisecond
	QuotaError     = 0.1              // of a throttled client's rate, as a share of its quota
	UserDeletion   = time.Second      // until no node serves a deleted user
	AccountsSync   = 10 * time.Second // until a started node has the users, ACLs and quotas
	BackupRatio    = 2.0              // a backup's time, divided by kcat's
)

// The speeds of the suite mqtt, from a fault to newly acknowledged messages.
const (
	MQTTFailover    = 3 * time.Second // for clients that know every node
	FloatingAddress = 5 * time.Second // for a client with one address
)

// The speeds of the suite faults. A failover ends with the next acknowledged write.
const (
	FailoverP95       = time.Second // Kafka after a kill, and ZooKeeper after any fault
	Failover          = 2 * time.Second
	PartitionFailover = 3 * time.Second  // Kafka after a network partition
	BusyFailover      = 6 * time.Second  // ZooKeeper in the short form, beside other suites
	ReplicasEqual     = 15 * time.Second // until all replicas have the same end
)

// The speeds of the suite machines.
const (
	Bootstrap         = 30 * time.Second // of 99 % of clusters, from the last machine's start
	BootstrapReplaced = 90 * time.Second // if a machine dies meanwhile, and is replaced
	Join              = 10 * time.Second // until a further machine serves
	JoinCopied        = 60 * time.Second // until a machine with a copied disk is a new member
	Rejoin            = 30 * time.Second // until a machine with an empty disk serves
	Replication       = 2 * time.Minute  // until that machine votes, and all replicas are in sync
	AddressChange     = 60 * time.Second // until all nodes and clients know new addresses
)

// The speeds of the suites lan and small.
const (
	// The CPU time of discovery, as a multiple of a baseline's. An idle process uses only about 15 ms
	// in the period, so its ratio varies more.
	DiscoveryIdleRatio = 4
	DiscoveryBusyRatio = 2

	IdleCPUPercent   = 0.1
	SlowDiskShare    = 0.5              // the least share of the throughput of bare group commit
	FullDiskRecovery = 30 * time.Second // until a node accepts records when there is space again
)

// The speeds of the suite image, in an emulator. A boot lasts from the kernel's start until clients
// have used the node.
const (
	BootAMD64 = 15 * time.Second
	BootARM64 = 20 * time.Second
	BootARMv7 = 30 * time.Second
	// On a slow host, a boot may take these multiples of the kernel's own part instead.
	BootRatioAMD64 = 4
	BootRatioARM   = 6

	DiskRecovery = 30 * time.Second // until a machine restarts once its disk works again
	// WatchdogReset covers the half minute for which Linux still accepts writes, the node's time
	// without progress, and the hardware's timeout (platform/appliance).
	WatchdogReset = 150 * time.Second
)

// BootAfterPowerCut limits a boot by the machine's first one, since most of both is the emulated
// kernel's. The first boot had no partitions, so each partition to recover adds to the limit.
func BootAfterPowerCut(first time.Duration, partitions int) time.Duration {
	return max(15*time.Second, first*7/4) + first*time.Duration(partitions)/100
}

// BootOfThree limits the boot of three machines on one host, given that of a single machine.
func BootOfThree(single time.Duration) time.Duration {
	return max(45*time.Second, 15*time.Second+3*single)
}
