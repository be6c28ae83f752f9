package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/nodeconfig"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/configs"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/zkdata"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// codeZnodesDiffer is the code with which a node refuses a restore that would lose znodes.
const codeZnodesDiffer = "znodes_differ"

// RestoreCommand returns `cairn restore`.
func RestoreCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "restore FILE | --from LOCATION | --from-kafka HOST:PORT | --from-zookeeper DIR | --cancel",
		Short: "Restore a backup, or import from Apache Kafka or ZooKeeper",
		Args:  cobra.MaximumNArgs(1),
		Long: "Restore a full backup into a running cluster of any size that has no topics. This requires an\n" +
			"admin or the node's Unix socket. The whole file, the nodes' limits and their disks are checked\n" +
			"before anything changes. Kafka clients are refused until the restore has completed. If it is\n" +
			"interrupted, repeat it, or end it with --cancel. Connectors, notification targets and fleet\n" +
			"reports stay paused until you resume them. If FILE is -, the backup is read from standard input,\n" +
			"through a temporary file of at most 1 GiB.\n\n" +
			"With --from, a run of a scheduled backup is restored in the same way. From a bucket, it is first\n" +
			"downloaded to TMPDIR. With --topic, one topic is restored into a cluster that keeps serving.\n" +
			"It comes from the newest run that has it. With --since or --until, the records of that period are\n" +
			"joined from all runs, and the command names the offsets that no run has.\n" +
			"If objects are missing, altered or archived, the command names what is lost and changes nothing.\n" +
			"With --skip-damaged, it restores the rest.\n\n" +
			locationHelp + "\n\n" +
			"With --from-kafka, a running Kafka is imported like a full backup: its topics with their settings\n" +
			"and committed records, group offsets, ACLs and quotas. Kafka is only read. With --follow, the\n" +
			"command copies while Kafka's clients run. Stop them, and then run it with --finish instead. Without\n" +
			"either flag, stop the clients first. An interrupted import continues where it was.\n\n" +
			"Any other backup, a ZooKeeper snapshot, or the data directory of a stopped ZooKeeper 3.8 or 3.9\n" +
			"replaces the znodes as follows. The replacement is atomic across all nodes. Ephemeral znodes,\n" +
			"sessions and /zookeeper/config are not imported.\n\n" +
			"Without --data, the znodes are sent to a running node, and all ZooKeeper client sessions expire.\n" +
			"If the backup contains Kafka ACLs, they replace the cluster's ACLs. Its quotas and users are\n" +
			"restored too; users that are not in the backup are kept. The rest of /cairn is unchanged.\n\n" +
			"A restore that would delete or overwrite znodes asks first, and needs --yes in a script.\n\n" +
			"With --data, the znodes are written to a stopped node that has no znodes yet. ACLs, quotas and\n" +
			"users are not restored in this mode.",
		Example: "  cairn restore /backup/site.cairn --identity backup.key\n" +
			"  cairn restore --from https://s3.example.com/backups/shop7 --identity backup.key\n" +
			"  cairn restore --from /mnt/usb/cairn --identity backup.key --at 2h --topic orders --as orders-old\n" +
			"  cairn restore --from /mnt/usb/cairn --identity backup.key --since 30d --topic orders --as month\n" +
			"  cairn restore /backup/tree.cairn\n  cairn restore --data /var/lib/cairn /backup/tree.cairn\n" +
			"  cairn restore --from-kafka kafka-1:9092 --kafka-zookeeper zk-1:2181 --dry-run\n" +
			"  cairn restore --from-kafka kafka-1:9092 --exclude-topic 'test-*' --follow\n" +
			"  cairn restore --from-zookeeper /var/lib/zookeeper --data /var/lib/cairn",
	}
	addBackupFlags(c)
	addFullRestoreFlags(c)
	addRunFlags(c)
	addImportFlags(c)
	data := c.Flags().String("data", "", "data directory of a stopped node to restore into")
	from := c.Flags().String("from-zookeeper", "", "import the znodes from this dataDir of a stopped Apache ZooKeeper server")
	logs := c.Flags().String("zookeeper-logs", "", "dataLogDir of the ZooKeeper server given by --from-zookeeper, if it differs from dataDir")
	memory := c.Flags().String("memory", "", "memory limit of the stopped node given by --data, such as 512MiB (default: a quarter of the machine's memory)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkRunFlags(c, args); err != nil {
			return err
		}
		if cli.FirstSet(c, importFlags...) != "" {
			return importKafka(c, args)
		}
		if location, _ := c.Flags().GetString("from"); location != "" {
			if err := restoreFrom(c, location); err != nil {
				return fmt.Errorf("restore: %w", err)
			}
			return nil
		}
		if cancel, _ := c.Flags().GetBool("cancel"); cancel {
			if len(args) > 0 || cli.FirstSet(c, append([]string{"data", "from-zookeeper"}, fullRestoreFlags...)...) != "" {
				return cli.Usage("--cancel takes no backup, and no flags that describe one")
			}
			return cancelRestore(c)
		}
		if (len(args) == 1) == (*from != "") || *logs != "" && *from == "" {
			return cli.Usage("specify either a backup file or a ZooKeeper data directory with --from-zookeeper (and optionally --zookeeper-logs)")
		}
		r := &restorer{c: c, data: *data, from: *from, logs: *logs, memory: *memory}
		if len(args) == 1 {
			r.file, r.path = args[0], args[0]
		}
		if r.file == "-" {
			path, release, err := cli.StdinAsFile(c)
			if err != nil {
				return fmt.Errorf("restore: %w", err)
			}
			defer release()
			r.file, r.path = "standard input", path
		}
		if err := r.run(); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		return nil
	}
	return c
}

// restorer is the state of one run of `cairn restore`.
type restorer struct {
	c                  *cobra.Command
	file, path         string // the name in messages, and where the backup is
	from, logs         string
	data, memory       string
	report             dump.Report
	zxid               int64
	replacesWhatIsLive bool
}

func (r *restorer) run() error {
	if full, err := restoreIfFull(r.c, r.file, r.path); full {
		return err
	}
	var err error
	switch {
	case r.data != "":
		err = r.offline()
	case r.from != "":
		err = r.sendTree()
	default:
		err = r.sendFile()
	}
	if err != nil {
		return err
	}
	return r.print()
}

// read loads a backup from the file or ZooKeeper data directory that the user specified. bytesMax
// limits the backup's size in memory; 0 means no limit.
func (r *restorer) read(bytesMax int64) (b *znode.Backup, err error) {
	if r.from != "" {
		dir, logs, err := absolute(r.from, r.logs)
		if err != nil {
			return nil, err
		}
		b, r.report, err = dump.FromZooKeeper(vfs.OS(), dir, logs, bytesMax)
		return b, err
	}
	f, keys, err := r.open()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in, err := f.Content(keys, func(int64, float64) {})
	if err != nil {
		return nil, err
	}
	b, r.report, err = dump.Read(in, bytesMax)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.file, err)
	}
	return b, nil
}

func absolute(dir, logs string) (string, string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil || logs == "" {
		return dir, "", err
	}
	logs, err = filepath.Abs(logs)
	return dir, logs, err
}

// open returns the file, which the caller must close, and the keys that decrypt it.
func (r *restorer) open() (f *backupfile.Input, keys backupfile.Keys, err error) {
	if f, err = backupfile.Open(r.path); err != nil {
		return nil, keys, err
	}
	if keys, err = keysOf(r.c, r.file, f.Kind); err != nil {
		f.Close()
		return nil, keys, err
	}
	return f, keys, nil
}

// offline restores into the data directory of a stopped node.
func (r *restorer) offline() error {
	cfg := configs.Defaults()
	for name, value := range map[string]string{"data": r.data, "memory": r.memory} {
		if value != "" {
			if err := cfg.Set(name, value); err != nil {
				return &cli.ExitError{Code: cli.ExitUsage, Err: err}
			}
		}
	}
	if err := cfg.Finish(); err != nil {
		return &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	log := slog.New(slog.NewTextHandler(r.c.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	nc, err := nodeconfig.Node(&cfg, log)
	if err != nil {
		return err
	}
	b, err := r.read(nc.Limits.ZooKeeper.TreeBytesMax)
	if errors.Is(err, znode.ErrTooLarge) || errors.Is(err, zkdata.ErrTooLarge) {
		return fmt.Errorf("%w; a node with %d MiB of memory can hold up to %d MiB of znodes: raise --memory, both here and for cairn start",
			err, nc.Limits.Memory>>20, nc.Limits.ZooKeeper.TreeBytesMax>>20)
	}
	if err != nil {
		return err
	}
	r.zxid, err = nodeconfig.Restore(nc, log, b)
	return err
}

// sendFile uploads the file unchanged to a running node, which validates it.
func (r *restorer) sendFile() error {
	f, keys, err := r.open()
	if err != nil {
		return err
	}
	defer f.Close()
	return confirmingZnodeLoss(r.c, func(replace bool) error {
		in, err := f.Content(keys, func(int64, float64) {})
		if err != nil {
			return err
		}
		return r.send(in, replace)
	})
}

// sendTree converts a ZooKeeper data directory to a backup and uploads it.
func (r *restorer) sendTree() error {
	b, err := r.read(0)
	if err != nil {
		return err
	}
	read := r.report
	err = confirmingZnodeLoss(r.c, func(replace bool) error {
		out, in := io.Pipe()
		var writer sync.WaitGroup
		writer.Go(func() { in.CloseWithError(dump.Write(in, b)) })
		defer writer.Wait()
		defer out.Close() //nolint:errcheck // discards whatever was not sent
		return r.send(out, replace)
	})
	read.Nodes = r.report.Nodes
	r.report = read
	return err
}

// confirmingZnodeLoss runs a restore that the node refuses if it would lose znodes. With the user's
// consent, it then repeats the restore, and lets it replace those znodes.
func confirmingZnodeLoss(c *cobra.Command, restore func(replace bool) error) error {
	err := restore(false)
	if !cli.HasCode(err, codeZnodesDiffer) {
		return err
	}
	cli.Warn(c, "warning: %s", strings.TrimSuffix(err.Error(), "; nothing was changed"))
	if err := cli.RequireConsent(c); err != nil {
		return err
	}
	return restore(true)
}

func (r *restorer) send(body io.Reader, replace bool) error {
	resp, err := commandRequest(r.c, http.MethodPost, "restore", url.Values{"lossless": {strconv.FormatBool(!replace)}}, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // read-only
	var reply struct {
		LastZxid   int64 `json:"last_zxid"`
		Nodes      int   `json:"nodes"`
		Ephemerals int64 `json:"ephemerals_left_out"`
		Reserved   int   `json:"reserved_left_out"`
	}
	if err := json.NewDecoder(resp.Body).Decode(&reply); err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	r.zxid, r.replacesWhatIsLive = reply.LastZxid, true
	r.report = dump.Report{Nodes: reply.Nodes, Ephemerals: reply.Ephemerals, Reserved: reply.Reserved}
	return nil
}

func (r *restorer) print() error {
	out := cli.NewPrinter(r.c)
	if out.JSON {
		return out.Object(map[string]any{
			"nodes": r.report.Nodes, "zxid": fmt.Sprintf("0x%x", r.zxid), "ephemerals_left_out": r.report.Ephemerals,
			"reserved_left_out": r.report.Reserved, "snapshot": r.report.Snapshot, "logs": r.report.Logs,
			"transactions": r.report.Transactions, "notes": append([]string{}, r.report.Notes...),
		})
	}
	if r.report.Snapshot != "" {
		out.Line(fmt.Sprintf("Read %s and %s from %s, up to zxid 0x%x.",
			r.report.Snapshot, cli.Count(r.report.Transactions, "transaction"), cli.Count(r.report.Logs, "log"), r.report.Zxid))
	}
	out.Line(fmt.Sprintf("Restored %s; the tree is now at zxid 0x%x. Skipped %s.",
		cli.Count(r.report.Nodes, "znode"), r.zxid, cli.Count(r.report.Ephemerals, "ephemeral znode")))
	if r.report.Reserved > 0 {
		out.Line(fmt.Sprintf("Skipped %s in /cairn or below /zookeeper/config, which are reserved.", cli.Count(r.report.Reserved, "znode")))
	}
	for _, note := range r.report.Notes {
		out.Line("Note: " + note + ".")
	}
	if r.replacesWhatIsLive {
		out.Line("All ZooKeeper client sessions have expired.")
	}
	return nil
}
