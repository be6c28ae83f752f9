//go:build transforms

package transforms

import (
	"os"
	"path/filepath"
	"testing"

	"cairn/test/harness"
	"cairn/test/tutorial"
)

func TestSensorTutorial(t *testing.T) {
	t.Setenv("PATH", filepath.Dir(python(t, "models"))+":"+os.Getenv("PATH"))
	edge, central := startNode(t), startNode(t)
	reader := tutorial.Reader{
		Placeholders: []string{"kafka.example.com:9092", central.Kafka},
		Shell:        harness.Shell(t, "CAIRN_HTTP="+edge.HTTP, "CAIRN_BOOTSTRAP="+edge.Kafka),
	}
	harness.Must(t, reader.Follow(t.Context(), "../../../docs/start/tutorial-sensors.md"))
}
