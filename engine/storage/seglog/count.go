package seglog

import (
	"errors"

	"cairn/platform/vfs"
)

// CountPartitions returns the number of partition directories in a log directory, which it neither
// opens nor changes. A missing directory has none.
func CountPartitions(fs vfs.FS, dir string) (count int, err error) {
	infos, err := fs.List(dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return 0, nil
	}
	for _, info := range infos {
		if _, ok := parseTopicPartition(info.Name); ok && info.IsDir {
			count++
		}
	}
	return count, err
}
