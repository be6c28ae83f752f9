// Command kill is the suite that kills cairn with kill -9 at random moments while idempotent
// producers, two consumer groups and a ZooKeeper client work. Then it asks whether all that was
// acknowledged is there: every record exactly once and in order at its acknowledged offset, every
// committed offset, every znode with its acknowledged version.
//
// What was acknowledged is in a records.Ledger, and in a file beside the data. The clients live
// through every kill, but for one producer that is new in every round. The main goroutine kills,
// restarts and checks. It ends only the process that it started, and its exit status says whether
// anything was lost.
//
// kill -9 leaves the kernel's page cache: what a power cut would take is not shown here, but in the
// storage tests on the crashable file system.
package main
