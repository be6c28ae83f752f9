package child

import (
	"fmt"
	"os"
)

const (
	// processName is the child's argv[0] and its name in ps.
	processName = "cairn-transform"
	// memoryVariable carries the child's memory limit in bytes.
	memoryVariable = "CAIRN_TRANSFORM_MEMORY"
	// leanVariable is set if the child may have only about leanGarbageBytes of garbage.
	leanVariable     = "CAIRN_TRANSFORM_LEAN"
	leanGarbageBytes = 3 << 20

	// niceness leaves the child a quarter of a CPU that the node wants too.
	niceness = 5
	// arenaBytes is the unit in which Go reserves address space.
	arenaBytes = 64 << 20
)

// The child's exit codes. The Go runtime exits with 2.
const (
	exitBroken = 70 // it cannot confine itself, or has received a malformed message
	exitTime   = 71 // a request has exceeded its CPU time; standard error has the offset of the cause, or -1
)

// The child starts here and not in main, so that every program that contains a node can be its own
// child. A test binary would otherwise run its tests again.
func init() { //nolint:gochecknoinits // see above
	if len(os.Args) != 1 || os.Args[0] != processName || os.Getenv(memoryVariable) == "" {
		return
	}
	go func() { // initialization is locked to a thread, which makes every switch of goroutines slow
		err := confine()
		if err == nil {
			err = serve(newPipe(os.Stdin, os.Stdout))
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(exitBroken)
		}
		os.Exit(0)
	}()
	select {}
}
