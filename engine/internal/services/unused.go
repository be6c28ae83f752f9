package services

import (
	"cairn/engine/ensemble"
	"cairn/engine/internal/control/metastore"
	"cairn/engine/internal/services/mqtt/recording"
	"cairn/platform/vfs"
)

// UnusedTopic returns the topic that a standalone node's services have created by themselves and never
// used, or "". The services need not be open.
func UnusedTopic(e *ensemble.Ensemble, fs vfs.FS, data string) string {
	return recording.UnusedTopic(metastore.New(e).View, fs, data)
}
