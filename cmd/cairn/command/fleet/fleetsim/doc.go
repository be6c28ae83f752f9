// Package fleetsim tests sites, their centre and the owner's laptops in virtual time. It contains
// only tests.
//
// Each test runs real nodes and real command lines in one bubble of testing/synctest. The network
// and the disks are in memory, except for the raft logs and the laptops' files.
//
//   - TestSeeds mixes orders, outages, power cuts and restores. It checks a ledger of records, and
//     each site's settings.
//   - TestMonth checks that nightly closures and power cuts cause no notification.
//   - The other tests are fixed scenarios that would take minutes in real time.
//
// A seed fixes the events and their times. Unlike in engine/sim, it does not fix the order of
// goroutines, so a failure may need several runs to appear again:
//
//	test/check/fleetsim -run TestSeeds -fleet.from 44 -fleet.seeds 1 -count 10
//
// Set CAIRN_TEST_LOG to see the nodes' logs.
//
// Virtual time stops while a goroutine waits for a mutex or a real pipe. So transforms, which have
// child processes, cannot run here.
package fleetsim
