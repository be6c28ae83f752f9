//go:build connectors

package connectors

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"cairn/test/tutorial"
)

// TestLogTutorial follows the tutorial from its second step. The suites of the packages and of the
// image also follow the first.
func TestLogTutorial(t *testing.T) {
	need(t, "logger", "bsdutils")
	edge, central, dir := startNode(t, ""), startNode(t, ""), t.TempDir()
	host, port, _ := net.SplitHostPort(freeAddress(t))
	if err := os.Symlink(binary, filepath.Join(dir, "cairn")); err != nil {
		t.Fatal(err)
	}
	reader := tutorial.Reader{
		Placeholders: []string{"kafka.example.com:9092", central.Kafka, ":5514", host + ":" + port, "5514", port},
		CutLink:      func() error { central.kill(); return nil },
		RestoreLink:  func() error { central.start(); return nil },
		Shell: func(script string) (string, error) {
			c := exec.Command("sh", "-ec", script)
			c.Dir, c.Env = dir, []string{"HOME=" + dir, "PATH=" + dir + ":" + os.Getenv("PATH"), "EDGE=" + host, "CAIRN_HTTP=" + edge.HTTP}
			out, err := c.CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%s: %w\n%s", script, err, out)
			}
			return string(out), err
		},
	}
	if err := reader.Follow(t.Context(), filepath.Join("..", "..", tutorial.Page)); err != nil {
		t.Fatal(err)
	}
}
