package sink

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/services/connect/task"
)

func TestOnlyALastingReadErrorIsAFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &runner{target: Target{Report: func() (task.Report, map[string]any) { return task.Report{}, map[string]any{} }}}
		for i, step := range []struct {
			err      error
			findings int
		}{{io.EOF, 0}, {nil, 0}, {io.EOF, 0}, {io.EOF, 1}, {nil, 0}} {
			r.status.change(func(s *status) { s.readErr = step.err })
			if found := r.report().Findings; len(found) != step.findings {
				t.Errorf("step %d: %v", i, found)
			}
			time.Sleep(task.Grace) // virtual time
		}
	})
}
