// Package move moves the appliance's system or data to another disk, so that a power failure at any
// point leaves exactly one disk from which the node starts.
//
// The decisions are pure functions of what the disks hold: [Choose] and [Wanted] select a target,
// [Order.Target] resumes a move, and [Locate] finds the data at boot. The steps do their I/O
// through a [Host]. The package starts no goroutine, and must not mount anything.
//
// # Steps of a move
//
//  1. The caller stores an [Order] with the data.
//  2. [Stage] claims the target with one sector, erases it, and gives it a single partition named
//     cairn-staged. No firmware boots such a disk, and no version of cairn starts from it.
//  3. The caller copies the files while the node runs, and then stops the node.
//  4. [Complete] copies what has changed, and for an installation the boot and META partitions. It
//     reads everything back.
//  5. Complete commits: it writes a [Forward] record to the source, in one sector.
//  6. [Resolve] activates the target by writing its final partition table. It runs at every boot.
//
// Before step 5 the source is in use, and an interrupted move starts again at step 2. After step 5
// the source can only point to the target.
//
// # The forward record
//
// The record replaces the first sector of the ext4 superblock, at byte 1024 of the data partition.
// The commit thus also makes the stale file system unmountable for older versions, which do not
// know the record. It survives `cairn-image flash --keep-data`, which rewrites the META partition.
//
// e2fsck would restore the superblock from a backup, and the node would then start from stale data.
// After the commit, the record is therefore copied to byte 0 of the partition, which ext4 and its
// tools do not use.
//
//	0    8    "cairnFWD"
//	8    1    1 if the system has moved, 0 if only the data have
//	16   16   Self
//	32   16   To
//	64   444  Disk, padded with zeros
//	508  4    CRC-32 of all preceding bytes, big-endian
//
// A data partition's ID is the UUID of its file system, or the Self of its record. Partition GUIDs
// would not do, because they change when a disk is enlarged.
//
// An encrypted partition has its ID in its LUKS2 header. Host.CopyData gives the target the same
// keys, and step 6 destroys those on the source.
//
// The package assumes that a disk writes a sector atomically, and that Sync makes writes durable.
package move
