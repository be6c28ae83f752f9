// Package slot implements the appliance's A/B updates. The boot partition has two slots. An update
// is written to the inactive slot and booted on trial. It is kept only if it passes the trial;
// otherwise the machine rolls back automatically.
//
// The rules are pure: Machine takes the current state and returns a Plan. Partition executes a plan
// on the boot partition. Load and Store persist the META record. The package starts no goroutine.
// Partition and Store are not safe for concurrent use.
//
// # Boot states
//
// A slot's boot state (State) is Proven, Trying, Spare or Empty. A Proven slot has no boot
// counter, so repeated power failures cannot exhaust it. The previous version becomes the Spare,
// which boots if the other slot cannot. The running version's file is never written to, only
// renamed.
//
// # An update from slot a to slot b
//
//  1. Prepare: b is removed. The new version is written to StagingPath(b), synced and verified.
//  2. Start: META records the trial. Then b becomes Trying, and the machine reboots.
//  3. The new version runs, and Probation decides between Keep and GoBack.
//  4. Keep: b becomes Proven, a becomes Spare, and META records the result. GoBack: META records
//     the reason, b becomes Spare, and the machine reboots into a.
//
// Each step is durable before the next begins. The trial in META is written first and cleared last,
// so Recover can finish the job after a power failure at any step:
//
//	trial in META  state of b     booted  what happened          what Recover does
//	b              Empty, Spare   a       b never booted, or     records the failure
//	                                      used up its attempts
//	b              Trying, Spare  b       b is on trial          nothing: Probation continues
//	b              Proven         b       Keep interrupted       finishes Keep
//	b              Proven         a       Keep interrupted       finishes Keep, reboots into b
//	b, rejected    any            b       GoBack interrupted     finishes GoBack
//	b, rejected    any            a       b was rolled back      records the failure
//
// # Assumptions about systemd-boot 252 and 257 (boot.c)
//
// A new version must be tried even if its version number is not higher. An update does not replace
// the loader or its configuration, so both of the following ways are in use.
//
//   - It boots the entry whose id matches "default" in loader.conf, or else the first entry in its
//     list. Machines that were flashed with 1fd5b15 have version 252, whose ids include the boot
//     counter. There, LoaderConf's pattern matches any slot with attempts left.
//   - The ids of version 257.13 omit the counter, so no pattern can do that. Current images have
//     trial entries, whose sort key puts them first. An entry whose file is missing is not listed.
//   - Entries with no attempts left sort last. The other entries sort by sort key, by descending
//     version and then by descending id. The previous version therefore gets +0; otherwise it would
//     boot again if its version number were higher.
//   - An entry with no attempts left is not excluded. It boots if there is no other entry.
//   - It updates the counters in NAME+LEFT-DONE before it boots an entry, so the third attempt runs
//     as +0-3.
//   - The variable LoaderEntrySelected holds the entry's id from before that rename.
//   - If an image cannot be loaded, control returns to the firmware without a reboot. A slot is
//     therefore verified before it becomes bootable.
//
// # Assumptions about FAT
//
// FAT has no journal. Linux renames a file in three directory changes: it adds an empty entry,
// points that entry at the content, and removes the old entry. Therefore:
//
//   - Partition syncs the renamed file first. Any other order could leave only an empty file on
//     disk. Empty files count as absent.
//   - It then syncs the whole file system. Syncing the directory is not enough: with Linux 6.1, a
//     power failure after that brought back removed files and old names.
//   - The names are short enough that all entries of EFI/Linux fit into one sector, which a disk
//     writes atomically.
//   - On a Raspberry Pi, whose root directory is longer than a sector, one letter in config.txt
//     selects the slot instead.
package slot
