//go:build connectors

package connectors

import (
	"net"
	"path/filepath"
	"testing"

	"cairn/test/harness"
	"cairn/test/tutorial"
)

// TestLogTutorial follows the tutorial from its second step. The suites of the packages and of the
// image also follow the first.
func TestLogTutorial(t *testing.T) {
	harness.Need(t, "logger", "bsdutils")
	edge, central := startNode(t, ""), startNode(t, "")
	host, port, _ := net.SplitHostPort(harness.Address(t))
	reader := tutorial.Reader{
		Placeholders: []string{"kafka.example.com:9092", central.Kafka, ":5514", host + ":" + port, "5514", port},
		CutLink:      func() error { central.Cluster.Kill(); return nil },
		RestoreLink:  func() error { central.Cluster.Start(); return nil },
		Shell:        harness.Shell(t, "EDGE="+host, "CAIRN_HTTP="+edge.HTTP),
	}
	if err := reader.Follow(t.Context(), filepath.Join("..", "..", "..", tutorial.Page)); err != nil {
		t.Fatal(err)
	}
}
