// Package disktest checks the steps that make an operation safe against crashes: its syncs, renames,
// removals and truncations. It is for tests only, and starts no goroutine.
//
// A simulated power cut misses a dropped sync if another sync happens to follow. So the script
// testdata/disk/steps.txt names each operation, states its rule, and lists its steps in order:
//
//	# The content is durable before the name.
//	save
//	----
//	sync state.tmp; on failure: remove state.tmp
//	rename state.tmp to state; on failure: remove state.tmp
//	sync data/
//	remove state.old; best effort
//
// The operation is repeated with an I/O error at each step. It must return an error and take no
// further step, unless the line says otherwise.
package disktest

import (
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"cairn/platform/scripttest"
	"cairn/platform/vfs"
)

const script = "testdata/disk/steps.txt"

// Operations maps a script's commands to functions that prepare the files, and return the operation.
// The operation must use the file system from one goroutine at a time.
type Operations map[string]func(vfs.FS) func() error

// Run runs the package's script, with an empty file system in memory for each attempt.
func Run(t *testing.T, operations Operations) {
	RunOn(t, func() vfs.FS { return vfs.NewMem() }, operations)
}

// RunOn is like Run, for code that needs another file system.
func RunOn(t *testing.T, newFS func() vfs.FS, operations Operations) {
	unused := maps.Clone(operations)
	scripttest.RunFile(t, script, func(t *testing.T, out io.Writer) func(scripttest.Command) {
		return func(c scripttest.Command) {
			prepare := operations[c.Name]
			if prepare == nil {
				c.Unknown()
			}
			delete(unused, c.Name)
			steps, err := record(newFS(), prepare, 0)
			if err != nil {
				t.Errorf("%s fails without a fault: %v", c.Name, err)
			}
			for i, step := range steps {
				taken, err := record(newFS(), prepare, i+1)
				_, _ = fmt.Fprintln(out, step+reaction(taken[i+1:], err))
			}
		}
	})
	for name := range unused {
		t.Errorf("%s lacks the operation %s", script, name)
	}
}

// reaction describes what an operation did after a step had failed.
func reaction(further []string, err error) string {
	switch {
	case err == nil:
		return "; best effort"
	case len(further) > 0:
		return "; on failure: " + strings.Join(further, ", ")
	}
	return ""
}
