package reaper

import "cairn/engine/ensemble/repair"

// DigestEvery is the number of log entries between comparisons of the nodes' tree digests.
//
// Deprecated: use [repair.DigestEvery].
const DigestEvery = repair.DigestEvery

// PollWait is how long a comparison of digests waits for voters that have not reported one.
//
// Deprecated: use [repair.PollWait].
const PollWait = repair.PollWait

// DigestDue reports whether a digest is taken after applying the entry at index.
//
// Deprecated: [repair.Trees] takes and compares the digests.
func DigestDue(index uint64) bool { return index%DigestEvery == 0 }
