package uplink_test

import (
	"log/slog"
	"testing"

	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/platform/host"
	"cairn/platform/vfs"
)

// lean runs a test with the smallest share of memory.
func lean(test func(*testing.T, *scene)) func(*testing.T, *scene) {
	return func(t *testing.T, s *scene) {
		machine := host.Root(t.TempDir())
		tasktest.SetFreeMemory(t, machine, 6)
		g := governor.Open(governor.Config{Machine: machine, FS: vfs.NewMem(), Dir: "/", Log: slog.New(slog.DiscardHandler)})
		t.Cleanup(g.Close)
		s.memory = g.Join(governor.Task{Kind: governor.Deferrable})
		test(t, s)
	}
}

func TestLeanTasksCopyEachRecordOnce(t *testing.T) {
	runScenes(t, map[string]func(*testing.T, *scene){
		"backlog": lean(testBacklog), "large": lean(testLargeRecord),
		"several-pieces":  lean(batchShape{3, 3, 100, 10_000, false}.run),
		"many-partitions": lean(batchShape{8, 100, 4, 10_000, false}.run),
	})
}
