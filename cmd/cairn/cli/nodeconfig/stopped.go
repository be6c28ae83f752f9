package nodeconfig

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"cairn/cmd/cairn/cli"
	"cairn/engine/base/limits"
	"cairn/engine/node"
	"cairn/engine/storage/datadir"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
	"cairn/platform/relocate"
	"cairn/platform/vfs"
)

// StoppedNode returns the configuration and dependencies for commands that work on the data
// directory of a stopped node.
func StoppedNode(data string) (node.Config, node.Deps) {
	wall := clock.System()
	return node.Config{Version: cli.Version, Data: data, Limits: limits.Derive(0)},
		node.Deps{Runtime: mailbox.NewThreads(wall), Clock: wall, FS: vfs.OS(), Observer: observe.Discard(), Random: rand.Reader}
}

// AsNodeUser calls write, which changes the data directory of a stopped node. Under sudo, write runs
// as the node's user, because the node could not read files that root creates. That user is the
// owner of the node's identity file, or of the directory if no node has used it.
func AsNodeUser(data string, write func() error) error {
	for _, name := range []string{filepath.Join(data, datadir.File), data} {
		if _, err := os.Stat(name); err == nil {
			return relocate.AsOwner(name, "", write)
		}
	}
	return write()
}
