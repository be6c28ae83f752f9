//go:build events

package events

import (
	"os"
	"os/exec"
	"testing"

	"cairn/test/harness"
	"cairn/test/tutorial"
)

func TestTheAccountTutorial(t *testing.T) {
	c := startCluster(t, 1)
	harness.Must(t, exec.Command("../../check/need", "python3:ensurepip", "python3-venv").Run())
	reader := tutorial.Reader{
		Placeholders: []string{"127.0.0.1:9092", c.Nodes[0].Kafka, "127.0.0.1:9600", c.Nodes[0].HTTP},
		Shell:        harness.Shell(t, append(os.Environ(), "CAIRN_CONTEXT=none")...), // pip may need its settings
	}
	harness.Must(c.t, reader.Follow(t.Context(), "../../../docs/start/tutorial-account.md"))
}
