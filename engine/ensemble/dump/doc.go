// Package dump imports and exports znode trees. It reads and writes backup files, and converts
// between backups and Apache ZooKeeper's data files. A tree is only ever restored from a backup,
// whose format package znode defines. Any other input is converted to a backup first, so an import
// affects a running ensemble exactly as a restore does.
//
// The package never touches a live tree; Ensemble.Backup and Ensemble.Restore do that. It starts no
// goroutine and accesses files through a vfs.FS.
package dump
