//go:build events

package events

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"cairn/test/tutorial"
)

func TestTheAccountTutorial(t *testing.T) {
	c := startCluster(t, 1)
	c.must(os.Symlink(*binary, filepath.Join(c.dir, "cairn")))
	if exec.Command("python3", "-c", "import ensurepip").Run() != nil {
		_ = exec.Command("../check/need", "python3-venv", "python3-venv").Run() // the package has no command; the tutorial shows whether it works
	}
	reader := tutorial.Reader{
		Placeholders: []string{"127.0.0.1:9092", c.nodes[0].Kafka, "127.0.0.1:9600", c.nodes[0].HTTP},
		Shell: func(script string) (string, error) {
			shell := exec.CommandContext(c.context(), "sh", "-ec", script)
			shell.Dir, shell.Env = c.dir, append(os.Environ(), "PATH="+c.dir+":"+os.Getenv("PATH"), "CAIRN_CONTEXT=none")
			out, err := shell.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%s: %w\n%s", script, err, out)
			}
			return string(out), err
		},
	}
	c.must(reader.Follow(t.Context(), "../../docs/tutorial-account.md"))
}
