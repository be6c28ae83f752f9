package limits

import "fmt"

// Storage holds the limits of the partition logs.
type Storage struct {
	// OpenFilesMax is the maximum number of open segment and index files. The least recently used
	// files are closed first.
	OpenFilesMax int
	// MappedBytesMax is how much of the most frequently read segments and indexes is mapped and
	// locked in memory. Other reads are system calls.
	MappedBytesMax int64
	// DirtyBytesMax is how much data may be written to a log directory beyond its partitions'
	// recovery points before a checkpoint, which advances those points, is requested. It bounds how
	// much data must be reread after a crash.
	DirtyBytesMax int64
	// JournalBytes is the size of each of the two files of a log directory's commit journal. It is
	// capped at 1/256 of the device. Larger files mean fewer syncs of segments, and a longer replay
	// after a crash. 0 disables the journal.
	JournalBytes int64
	// JournalEntryBytesMax is the most that a flush of one partition writes to the commit journal.
	// A larger flush syncs the segment instead, which writes the data only once.
	JournalEntryBytesMax int
	// ReserveBytes is the space on a device that appends may not use, so that checkpoints and
	// segment deletion still work on a full disk. It is capped at 1/64 of the device.
	ReserveBytes int64
	// OpenBatchBytesMax is the maximum decompressed size of a batch whose records must be read.
	OpenBatchBytesMax int
	// SegmentsMax is the maximum number of segments per partition. Beyond it, appends are rejected.
	SegmentsMax int
	// AbortedMax is the maximum number of aborted transactions that a fetch response lists per
	// partition. A fetch that would list more returns fewer records instead.
	AbortedMax int
	// ProducerStateBytesMax is the maximum size of one producer state snapshot.
	ProducerStateBytesMax int
	// PartitionsMax is the maximum number of partitions on this node. It is also the limit for the
	// whole cluster while the cluster is so small that one node might have to hold every partition.
	PartitionsMax int
	// ProducersMax is the number of producer ids above which a partition evicts the state of idle
	// producers. It applies even if the node's memory budget for producer state
	// (ClientState.ProducerBytesMax) is not used up, and keeps the partition's producer state
	// snapshots small.
	ProducersMax int
	// ShardQueueMax is the capacity, in messages, of a shard's queue. A shard is one of the
	// goroutines among which the node's partitions are divided.
	ShardQueueMax int
	// StageBytesMax is the maximum total size of consecutive appends that are combined into one
	// disk write.
	StageBytesMax int
	// CompactMapBytesMax is the maximum size of a compaction's key map, at 24 bytes per key. Each
	// log directory runs one compaction at a time. A smaller map needs more passes for the same
	// log.
	CompactMapBytesMax int64
	// WaitersMax is the maximum number of long-polling fetches that wait on one partition.
	WaitersMax int
}

func deriveStorage(memory uint64) Storage {
	return Storage{
		OpenFilesMax:          int(clamp(memory/(256<<10), 128, 8192)),
		MappedBytesMax:        int64(clamp(memory/32, 1<<20, 4<<20)),
		DirtyBytesMax:         64 << 20,
		JournalBytes:          16 << 20,
		JournalEntryBytesMax:  32 << 10,
		ReserveBytes:          64 << 20,
		OpenBatchBytesMax:     int(clamp(memory/8, 8<<20, 256<<20)),
		SegmentsMax:           1 << 16,
		AbortedMax:            100_000,
		ProducerStateBytesMax: deriveClientState(memory).producerSnapshotBytesMax(),
		PartitionsMax:         int(clamp(memory/(40<<10), 1000, 100_000)),
		ProducersMax:          int(clamp(memory/(1<<10), 1000, 250_000)),
		ShardQueueMax:         int(clamp(memory/(64<<10), 1024, 16384)),
		StageBytesMax:         256 << 10,
		CompactMapBytesMax:    int64(clamp(memory/32, 1<<20, 128<<20)),
		WaitersMax:            int(clamp(memory/(64<<10), 1024, 20_000)),
	}
}

// FitDescriptors lowers OpenFilesMax for a process that may have only the given number of open
// files. Up to eight times OpenFilesMax files can be in use at once, and connections need the rest.
func (s *Storage) FitDescriptors(descriptors uint64) {
	s.OpenFilesMax = int(clamp(descriptors/10, openFilesLeast, uint64(s.OpenFilesMax)))
}

// openFilesLeast is the smallest valid OpenFilesMax.
const openFilesLeast = 16

func (s Storage) check(memory uint64) error {
	switch {
	case s.OpenFilesMax < openFilesLeast:
		return fmt.Errorf("the limit on open segment files (%d) must be at least %d", s.OpenFilesMax, openFilesLeast)
	case s.DirtyBytesMax < 1<<20:
		return fmt.Errorf("the checkpoint interval (%d bytes) must be at least 1 MiB, to limit flash wear", s.DirtyBytesMax)
	case s.JournalBytes < 0 || s.JournalEntryBytesMax < 0:
		return fmt.Errorf("the commit journal's file size (%d bytes) and entry size (%d bytes) must not be negative", s.JournalBytes, s.JournalEntryBytesMax)
	case s.ReserveBytes < 0:
		return fmt.Errorf("the disk reserve (%d bytes) must not be negative", s.ReserveBytes)
	case uint64(s.OpenBatchBytesMax) > memory/2:
		return fmt.Errorf("the decompressed batch size limit (%d bytes) exceeds half the memory", s.OpenBatchBytesMax)
	case uint64(s.ProducerStateBytesMax) > memory/2:
		return fmt.Errorf("the producer state snapshot limit (%d bytes) exceeds half the memory", s.ProducerStateBytesMax)
	case s.PartitionsMax < 1 || s.ProducersMax < 5 || s.ShardQueueMax < 64 || s.WaitersMax < 1:
		return fmt.Errorf("a limit is too low: partitions %d (minimum 1), producers %d (minimum 5), shard queue %d (minimum 64), waiting fetches %d (minimum 1)", s.PartitionsMax, s.ProducersMax, s.ShardQueueMax, s.WaitersMax)
	case s.CompactMapBytesMax < 64<<10 || uint64(s.CompactMapBytesMax) > memory/4:
		return fmt.Errorf("the compaction key map (%d bytes) must be between 64 KiB and a quarter of the memory", s.CompactMapBytesMax)
	case s.SegmentsMax < 2 || s.AbortedMax < 1:
		return fmt.Errorf("a limit is too low: segments %d (minimum 2), aborted transactions %d (minimum 1)", s.SegmentsMax, s.AbortedMax)
	}
	return nil
}
