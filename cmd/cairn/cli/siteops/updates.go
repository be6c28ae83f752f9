package siteops

import (
	"fmt"
	"os"
	"slices"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/engine/api/fleet/order"
	"cairn/platform/appliance/status"
)

// UpdateFiles describes the files of one rolling upgrade, in order.
func UpdateFiles(names []string) (files []api.UpdateFile, _ error) {
	for _, name := range names {
		content, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		f, err := order.DescribeUpdate(content)
		_ = content.Close() // read-only
		switch same := slices.IndexFunc(files, func(other api.UpdateFile) bool { return other.Board == f.Board }); {
		case err != nil:
			return nil, fmt.Errorf("%s: %w", name, err)
		case f.Bytes > status.UpdateFileBytesMax:
			return nil, fmt.Errorf("%s: an update has at most %d MiB", name, status.UpdateBytesMax>>20)
		case files != nil && f.Version != files[0].Version:
			return nil, cli.Usage("%s has version %s, but %s has version %s: all update files must have the same version", name, f.Version, names[0], files[0].Version)
		case same >= 0:
			return nil, cli.Usage("%s and %s are both for %s", names[same], name, f.Board)
		}
		files = append(files, f)
	}
	return files, nil
}
