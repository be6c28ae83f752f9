// Package zkdata reads the snapshots (FileSnap) and transaction logs (FileTxnLog) of Apache
// ZooKeeper 3.8 and 3.9, and writes snapshots. It replays logs onto a snapshot as ZooKeeper does at
// startup (FileTxnSnapLog, DataTree.processTxn). This lets trees be migrated between ZooKeeper and
// cairn.
//
// A ZooKeeper snapshot is fuzzy: the tree kept changing while it was written, so it may contain the
// effects of transactions later than the zxid in its file name. All transactions after that zxid
// are replayed, and those already in the snapshot either fail or have no new effect. The package
// follows ZooKeeper's replay rules exactly, because versions and zxids must come out the same.
//
// The package is pure. It reads the streams that it is given, and limits the memory that malicious
// input can consume. It starts no goroutine, opens no file and knows nothing about cairn's own
// tree; package dump converts between the two.
package zkdata
