package nodeconfig

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"path/filepath"

	"cairn/cmd/cairn/cli"
	"cairn/engine/base/limits"
	"cairn/engine/control/cluster"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/znode"
	"cairn/engine/node"
	"cairn/engine/storage/datadir"
	"cairn/platform/clock"
	"cairn/platform/discovery"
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

// Recover makes a stopped node the only voter of its ensemble.
func Recover(data string) (result ensemble.Recovery, _ error) {
	err := AsNodeUser(data, func() (err error) {
		result, err = node.Recover(StoppedNode(data))
		return err
	})
	return result, err
}

// Discard makes a stopped node rejoin its ensemble at its next start.
func Discard(data string) error {
	return AsNodeUser(data, func() error { return node.Discard(StoppedNode(data)) })
}

// Enter joins a stopped node to a cluster, effective from the node's next start.
func Enter(ctx context.Context, data string, q cluster.Joining) error {
	cfg, deps := StoppedNode(data)
	deps.Dial = new(discovery.Network).DialContext
	return AsNodeUser(data, func() error { return node.Enter(ctx, cfg, deps, q) })
}

// Restore restores znodes into the data directory of a stopped node, and returns the tree's zxid.
func Restore(cfg node.Config, log *slog.Logger, b *znode.Backup) (zxid int64, _ error) {
	_, deps := StoppedNode(cfg.Data)
	deps.Observer = observe.New(log)
	err := AsNodeUser(cfg.Data, func() (err error) {
		zxid, err = node.RestoreOffline(cfg, deps, b)
		return err
	})
	return zxid, err
}
