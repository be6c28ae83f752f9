// Package floor keeps this release from sharing a cluster with a release older than the previous
// one. Other packages may therefore assume that every running peer has the features of that
// release. The package checks only running nodes, never stored records, so data of any release
// opens after all nodes have stopped.
//
// An older node is refused at these points:
//
//  1. Until a node has served in its cluster with this release, [CheckPeers] queries its peers at
//     each start, before the first write. An older peer ends the start, so the old binary can be
//     put back, and an image on trial rolls back.
//  2. The link asks [Guard] about each process of a peer before it accepts a message from it. An
//     older peer that step 1 has missed still ends the start.
//  3. Once the node has served, it only refuses and reports older peers. Otherwise one outdated
//     machine could keep an upgraded cluster from starting.
//  4. A machine that wants to join cannot be queried yet, so [CheckBuild] checks its version. A
//     machine that joins runs [CheckPeers] once it is admitted, before it saves its membership.
//
// The only goroutines are those of CheckPeers, which end before it returns.
package floor
