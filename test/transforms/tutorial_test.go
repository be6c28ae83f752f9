//go:build transforms

package transforms

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"cairn/test/tutorial"
)

func TestSensorTutorial(t *testing.T) {
	tools := filepath.Dir(python(t, "models"))
	edge, central, dir := startNode(t), startNode(t), t.TempDir()
	program, err := filepath.Abs(binary(t))
	must(t, err, os.Symlink(program, filepath.Join(dir, "cairn")))
	reader := tutorial.Reader{
		Placeholders: []string{"kafka.example.com:9092", central.kafka},
		Shell: func(script string) (string, error) {
			c := exec.Command("sh", "-ec", script)
			c.Dir, c.Env = dir, []string{
				"HOME=" + dir, "PATH=" + dir + ":" + tools + ":" + os.Getenv("PATH"), "CAIRN_HTTP=" + edge.http, "CAIRN_BOOTSTRAP=" + edge.kafka,
			}
			out, err := c.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%s: %w\n%s", script, err, out)
			}
			return string(out), err
		},
	}
	must(t, reader.Follow(t.Context(), "../../docs/tutorial-sensors.md"))
}
