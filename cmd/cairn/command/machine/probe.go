package machine

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/storage/datadir"
	"cairn/platform/host"
	"cairn/platform/probe"
	"cairn/platform/vfs"
)

// ProbeCommand returns `cairn probe`.
func ProbeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "probe", Args: cobra.NoArgs,
		Short: "Benchmark the disk that holds the data directory, in at most 10 s",
		Long: "Measure the flush (fdatasync) latency, sequential write throughput and random read latency of\n" +
			"the disk that holds the data directory. The benchmark takes at most 10 s, writes at most 32 MiB,\n" +
			"and removes its test file. A node that uses the disk keeps running, but is slower during the\n" +
			"benchmark. The result is saved in the node's data directory for `cairn tune`.",
		Example: "  cairn probe\n  cairn probe --data /mnt/ssd",
	}
	data := c.Flags().String("data", "", "directory on the disk to measure"+cli.DataHelp)
	c.RunE = func(c *cobra.Command, _ []string) error {
		dir, err := cli.DataDir(*data, string(host.This))
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
		defer stop()
		p, err := measureDisk(ctx, dir)
		if err != nil {
			return err
		}
		out := cli.NewPrinter(c)
		out.Line(p.String())
		if out.JSON {
			return out.Object(p)
		}
		return nil
	}
	return c
}

// probeReport is the result of benchmarking the disk that holds a directory.
type probeReport struct {
	Dir        string `json:"directory"`
	FileSystem string `json:"file_system"`
	Disk       string `json:"disk"` // serial number, or else name, model and size
	probe.Result
	Kept bool `json:"kept"`
	on   []string
}

func measureDisk(ctx context.Context, dir string) (probeReport, error) {
	location := host.This.Location(dir)
	p := probeReport{Dir: dir, FileSystem: location.FileSystem}
	var disks []host.Disk
	for _, name := range location.Disks {
		if d, ok := host.This.Disk(name); ok {
			disks = append(disks, d)
			p.on = append(p.on, fmt.Sprintf("%s (%s)", d.Name, d.Kind))
		}
	}
	p.Disk = probe.Name(disks)
	var err error
	if p.Result, err = probe.Disk(ctx, location, dir); err != nil {
		return p, err
	}
	if p.Disk == "" || !holdsNode(dir) {
		return p, nil
	}
	if err := probe.Keep(vfs.OS(), dir, p.Disk, p.Result); err != nil {
		return p, fmt.Errorf("the disk was measured, but the result could not be saved: %w", err)
	}
	p.Kept = true
	return p, chownToDirOwner(filepath.Join(dir, probe.Kept))
}

// holdsNode reports whether dir is a node's data directory.
func holdsNode(dir string) bool {
	node, err := datadir.Read(vfs.OS(), dir)
	return err == nil && node.Number != 0
}

// chownToDirOwner changes a file's owner to the owner of its directory. This is needed when root
// writes a file into the data directory of a node that runs as another user.
func chownToDirOwner(name string) error {
	info, err := os.Stat(filepath.Dir(name))
	if err != nil {
		return err
	}
	owner := host.InodeOf(info)
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(name, int(owner.UID), int(owner.GID))
}

func (p probeReport) String() string {
	on := strings.Join(p.on, " and ")
	if on == "" {
		on = "an unidentified disk"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s is on %s, %s\n", p.Dir, on, p.FileSystem)
	times := func(what string, t probe.Times) {
		fmt.Fprintf(&b, "%-12s p50 %v, p99 %v, max %v\n", what, digits(t.P50), digits(t.P99), digits(t.Max))
	}
	times("flush", p.Flush)
	if p.Read.Count > 0 {
		times("random read", p.Read)
	} else {
		fmt.Fprintf(&b, "%-12s not measured: %s does not support direct I/O (O_DIRECT)\n", "random read", p.FileSystem)
	}
	fmt.Fprintf(&b, "%-12s %.0f MB/s", "long write", float64(p.BytesPerSecond)/1e6)
	switch {
	case p.Disk == "":
		b.WriteString("\nThe result was not saved: the disk could not be identified")
	case !p.Kept:
		b.WriteString("\nThe result was not saved: this is not a node's data directory")
	}
	return b.String()
}

// digits rounds a duration to three significant digits.
func digits(d time.Duration) time.Duration {
	unit := time.Duration(1)
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
}
