//go:build race

package sockio

// raceDetector disables Direct, because the race detector must see the system calls to know that a
// write to a socket happens before the corresponding read.
const raceDetector = true
