package recording

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"cairn/engine/broker"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/services/connect/stored"
	"cairn/engine/storage/journal"
	"cairn/platform/vfs"
)

// DefaultTopic returns the topic of the default source, or "" if an operator has changed that source.
// That this topic exists does not show that a cluster is in use.
func DefaultTopic(t *znode.Tree) string {
	if data, stat, _ := t.Peek(stored.Definitions + "/" + name); stored.DefaultOf(data) == nil || stat.Version != 0 {
		return ""
	}
	return name
}

// UnusedTopic returns the DefaultTopic of a standalone node if it has certainly never had a record,
// and otherwise "". It reads the data directory, because the broker need not be running.
func UnusedTopic(view func(func(*znode.Tree)) error, fs vfs.FS, data string) string {
	var partitions []string
	err := view(func(t *znode.Tree) {
		if DefaultTopic(t) != "" {
			partitions, _, _ = t.Children(catalog.PartitionsPath(name), znode.System())
		}
	})
	dir := path.Join(data, broker.TopicsDir)
	has := func(dir string, match func(vfs.Info) bool) bool {
		files, err := fs.List(dir)
		return err != nil || slices.ContainsFunc(files, match)
	}
	isJournal := func(f vfs.Info) bool { return strings.HasPrefix(f.Name, journal.Name) } // it may have records
	isWritten := func(f vfs.Info) bool {
		base, segment := strings.CutSuffix(f.Name, ".log")
		return segment && (f.Size > 0 || strings.Trim(base, "0") != "")
	}
	if err != nil || len(partitions) == 0 || has(dir, isJournal) {
		return ""
	}
	for _, p := range partitions {
		if has(fmt.Sprintf("%s/%s-%s", dir, name, p), isWritten) {
			return ""
		}
	}
	return name
}
