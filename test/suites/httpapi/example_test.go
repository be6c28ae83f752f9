//go:build httpapi

package httpapi

import (
	"os/exec"
	"strings"
	"testing"
)

func TestTheExampleOfTheGoClient(t *testing.T) {
	n := newNode(t).start()
	for runs := 1; runs <= 2; runs++ {
		out, err := exec.CommandContext(t.Context(), "go", "run", "cairn/engine/api/example", "-url", "http://"+n.HTTP).CombinedOutput()
		if err != nil || strings.Count(string(out), `"hello"`) != runs {
			t.Fatalf("run %d: %v\n%s", runs, err, out)
		}
	}
}
