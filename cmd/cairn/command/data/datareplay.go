package data

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/configs"
	"cairn/engine/broker"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/datadir"
	"cairn/engine/storage/seglog"
	"cairn/platform/plaintext"
	"cairn/platform/relocate"
	"cairn/platform/vfs"
)

func dataReplay() *cobra.Command {
	c := &cobra.Command{
		Use: "replay", Short: "Write the records in a crashed node's commit journal to their segment files", Args: cobra.NoArgs,
		Long: "Write the records in a crashed node's commit journals to their segment files, so that other\n" +
			"tools can read them. A node does this itself when it starts. The command changes nothing after a\n" +
			"clean shutdown.\n\n" +
			"Pass the node's --config and --data, from which the command finds all log directories. If root\n" +
			"runs the command, it writes as the owner of each log directory.",
		Example: "  cairn data replay --data ./cairn-data\n  sudo cairn data replay --config /etc/cairn/cairn.toml",
	}
	c.Flags().String("config", os.Getenv("CAIRN_CONFIG"), "path of the node's TOML configuration file")
	c.Flags().String("data", configs.Defaults().Data, "the node's data directory")
	c.RunE = func(c *cobra.Command, _ []string) error {
		data, dirs, err := logDirsOf(c)
		if err != nil {
			return &cli.ExitError{Code: cli.ExitUsage, Err: err}
		}
		return replayJournals(cli.NewPrinter(c), c.ErrOrStderr(), data, dirs)
	}
	return c
}

// logDirsOf returns the data directory and the log directories of the node that c configures.
func logDirsOf(c *cobra.Command) (data string, dirs []string, err error) {
	// The settings need not be complete or consistent, because the node may get others as flags.
	cfg, err := nodeconfig.Load(c)
	if cfg == nil {
		return "", nil, err
	}
	if data, err = filepath.Abs(cfg.Data); err != nil {
		return "", nil, err
	}
	if cfg.ZooCfg != "" { // the file may name the data directory
		nc, err := nodeconfig.Node(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			return "", nil, err
		}
		data = nc.Data
	}
	values, err := cfg.KafkaSettings()
	if err == nil {
		dirs, err = settings.LogDirsOf(values)
	}
	if dirs == nil {
		dirs = []string{filepath.Join(data, broker.TopicsDir)}
	}
	return data, dirs, err
}

// replayJournals replays the live journals. An error in one log directory does not stop the others.
func replayJournals(out cli.Printer, warnings io.Writer, data string, dirs []string) error {
	// The package scripts take "is not a node's data directory" to mean that no journal can exist.
	switch _, err := os.Stat(filepath.Join(data, datadir.File)); {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%s is not a node's data directory; pass the node's --data or --config: %w", data, err)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("cannot read the data directory: %w; run this command as the node's user, or with sudo", err)
	case err != nil:
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	var lock io.Closer
	err := relocate.AsOwner(data, datadir.File, func() (err error) {
		lock, err = vfs.OS().Lock(filepath.Join(data, "lock"))
		return err
	})
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("a node is running on %s: stop the node, which also empties its commit journals", data)
	} else if err != nil {
		return fmt.Errorf("lock the data directory: %w", err)
	}
	defer lock.Close()
	var failures []error
	for _, dir := range dirs {
		failures = append(failures, replayJournal(out, dir))
		if text := AbsenceWarning(data, dir); text != "" {
			_, _ = fmt.Fprintln(warnings, "cairn: warning:", plaintext.EscapeText(text))
		}
	}
	return errors.Join(failures...)
}

// AbsenceWarning returns a warning if there is no log directory at dir, because a live journal may
// then be somewhere else. That is not an error: the node may never have used the directory.
func AbsenceWarning(data, dir string) string {
	if _, err := os.Stat(filepath.Join(dir, "meta.properties")); !errors.Is(err, os.ErrNotExist) {
		return ""
	}
	if dir == filepath.Join(data, broker.TopicsDir) {
		return "found no log directory at " + dir + ". If the node sets log.dirs, run this command again with the node's --config."
	}
	return "found no log directory at " + dir + ". If its disk is not mounted, mount the disk and run this command again."
}

func replayJournal(out cli.Printer, dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return out.Result(dir+" does not exist: nothing to replay", map[string]any{"directory": dir, "replayed": false})
	}
	cfg, _ := nodeconfig.StoppedNode(dir)
	replayed := false
	err := relocate.AsOwner(dir, "meta.properties", func() (err error) {
		replayed, err = seglog.ReplayJournal(seglog.DirConfig{Path: dir, Limits: cfg.Limits.Storage}, seglog.Deps{FS: vfs.OS(), Random: rand.Reader})
		return err
	})
	if err != nil {
		return err
	}
	text := dir + ": nothing to replay"
	if replayed {
		text = dir + ": replayed the commit journal"
	}
	return out.Result(text, map[string]any{"directory": dir, "replayed": replayed})
}

// journalWarning returns a warning if a partition's file may lack records that are in the commit
// journal of its log directory. Otherwise it returns "".
func journalWarning(file string) string {
	dir, err := filepath.Abs(filepath.Join(filepath.Dir(file), ".."))
	if err != nil {
		return ""
	}
	// The file may have been copied out of its log directory, so an error is no reason to warn.
	if live, _ := seglog.JournalLive(vfs.OS(), dir); !live {
		return ""
	}
	return fmt.Sprintf("the commit journal of %s is in use or was left by a crash. After a power failure, the segment files "+
		"may lack their latest records until you start the node or run `cairn data replay`.", dir)
}
