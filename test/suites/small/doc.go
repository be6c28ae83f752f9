// Command small holds one node to what small machines have: 64 MB of memory, a disk that is nearly
// full, a disk that flushes slowly, and a battery that an idle node must not empty. Each part
// prints its figures beside their bounds, and a missed one fails the run.
//
// It starts cairn, strace and the bench's floor program, and ends only those. It needs root: it
// makes a memory cgroup and mounts a file as a disk, and removes both.
package main
