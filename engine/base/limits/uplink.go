package limits

// Limits of the uplink and downlink connectors, and of the writer that they share with others.
const (
	// UplinkRequestBytesMax is the size of the largest produce request, unless a single record is
	// larger. It is below the default limits of Kafka and of Azure Event Hubs.
	UplinkRequestBytesMax = 1_000_000
	// UplinkRoundBytesMax limits the batches that are fetched ahead, and those that are kept for a retry.
	// It does not depend on the number of partitions.
	UplinkRoundBytesMax = 2 << 20
	// UplinkRoundBatchesMax is the maximum number of batches that are in flight together.
	UplinkRoundBatchesMax = 512
	// UplinkBatchOpenBytesMax limits the uncompressed size of a batch that has several records.
	UplinkBatchOpenBytesMax = 8 << 20
	// UplinkSourceOpenBytesMax is the most that one batch of the source may decompress to, in addition
	// to the largest record. The rest of a larger batch becomes a dead letter.
	UplinkSourceOpenBytesMax = 256 << 20
	// UplinkScanBytesMax is the most that is read from a target to find a batch whose response was lost.
	UplinkScanBytesMax = 16 << 20
	// UplinkComparedRecordsMax is how many records of a target are compared at a time after a restore.
	UplinkComparedRecordsMax = 1 << 16
	// UplinkOrderedKeysMax and UplinkOrderedBytesMax limit the backlog that is searched for keys that
	// have moved to another partition. UplinkTurnsMax limits the parts in which it is then sent.
	UplinkOrderedKeysMax  = 1 << 15
	UplinkOrderedBytesMax = 256 << 20
	UplinkTurnsMax        = 256
	// UplinkResponseBytesMax limits a response of another cluster, not counting the largest record.
	// UplinkDecodedBytesMax limits the memory that a response may decode into.
	UplinkResponseBytesMax = 4 << 20
	UplinkDecodedBytesMax  = 8 << 20
	// UplinkTopicsMax and UplinkPartitionsMax limit what one connector copies.
	UplinkTopicsMax     = 1000
	UplinkPartitionsMax = 8192
)

// UplinkInFlightBytes limits the batches that a task with this much memory (Connect.TaskBytes) has in
// flight together. As many bytes again are built ahead. The largest result fills four connections.
func UplinkInFlightBytes(taskBytes int) int {
	return min(max(taskBytes/2, UplinkRoundBytesMax), 2*UplinkRoundBytesMax)
}
