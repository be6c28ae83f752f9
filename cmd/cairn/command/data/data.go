package data

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/engine/storage/datadir"
	"cairn/platform/host"
	"cairn/platform/relocate"
	"cairn/platform/service"
	"cairn/platform/vfs"
)

// startTimeout is how long a command waits for the service to become ready after starting it.
const startTimeout = 60 * time.Second

// Command returns `cairn data`.
func Command() *cobra.Command {
	c := &cobra.Command{Use: "data", Short: "Move or import the data of the installed service, or replay a commit journal"}
	cli.Group(c)
	c.AddCommand(dataMove(), dataTake(), dataReplay())
	return c
}

func dataMove() *cobra.Command {
	return &cobra.Command{
		Use: "move DIRECTORY", Short: "Move the data directory of the installed cairn service to another disk", Args: cobra.ExactArgs(1),
		Long: "Stop the installed service, copy its data to DIRECTORY, and start the service with the copy. The\n" +
			"old data is removed once the service is ready. From then on, the service starts only if the new\n" +
			"disk is mounted. If DIRECTORY is a mount point or is not empty, the data goes into a new\n" +
			"subdirectory named cairn. Requires root.",
		Example: "  cairn data move /mnt/ssd",
		RunE: func(c *cobra.Command, args []string) error {
			s, err := installed(c)
			if err != nil {
				return err
			}
			return s.move(args[0])
		},
	}
}

func dataTake() *cobra.Command {
	return &cobra.Command{
		Use: "take DIRECTORY", Short: "Import the data directory of a manually started node into the installed cairn service", Args: cobra.ExactArgs(1),
		Long: "Copy the data of a stopped node into the data directory of the installed service, and start the\n" +
			"service. The service's previous data is archived. If the node used command-line flags, add those\n" +
			"settings to /etc/cairn/cairn.toml first. Requires root.",
		Example: "  cairn data take ./cairn-data",
		RunE: func(c *cobra.Command, args []string) error {
			s, err := installed(c)
			if err != nil {
				return err
			}
			return s.take(args[0])
		},
	}
}

// installation is the cairn service on this machine, with the user and group that it runs as.
type installation struct {
	service.Unit
	uid, gid int
	out      cli.Printer
}

func installed(c *cobra.Command) (*installation, error) {
	if os.Geteuid() != 0 {
		return nil, cli.Usage("this command requires root: run sudo %s", c.CommandPath())
	}
	s := &installation{Unit: service.Cairn(), out: cli.NewPrinter(c)}
	if err := s.Check(); err != nil {
		return nil, err
	}
	u, err := user.Lookup("cairn")
	if err == nil {
		s.uid, err = strconv.Atoi(u.Uid)
	}
	if err == nil {
		s.gid, err = strconv.Atoi(u.Gid)
	}
	return s, err
}

func (s *installation) move(dir string) error {
	from := s.Data()
	to, err := relocate.Target(dir, "cairn")
	switch {
	case err != nil:
		return err
	case relocate.Inside(to, from), relocate.Inside(from, to):
		return cli.Usage("the data is already in %s", from)
	}
	if err := relocate.Fits(from, to); err != nil {
		return err
	}
	s.out.Line(fmt.Sprintf("Stopping cairn to copy its data from %s to %s.", from, to))
	if err := s.Stop(); err != nil {
		return err
	}
	serves := false
	if err = relocate.Copy(from, to, s.uid, s.gid); err == nil {
		err = s.SetData(to)
	}
	if err == nil {
		serves, err = s.Start(startTimeout)
	}
	if err != nil {
		back := errors.Join(s.Stop(), s.SetData(from), relocate.Empty(to))
		_, started := s.Start(startTimeout)
		return errors.Join(fmt.Errorf("the move failed, and the data remains in %s: %w", from, err), back, started)
	}
	if serves {
		if err := relocate.Empty(from); err != nil {
			return fmt.Errorf("cairn is running with its data in %s, but the old data could not be removed: %w", to, err)
		}
		s.out.Line(fmt.Sprintf("cairn is running with its data in %s.", to))
	} else {
		s.out.Line(fmt.Sprintf("cairn is starting with its data in %s but is not ready yet: see systemctl status cairn. Once it is ready, delete the contents of %s.", to, from))
	}
	if p := host.This.Location(to); !relocate.MountedAtStart(p.MountPoint) {
		s.out.Line(fmt.Sprintf("%s is not in /etc/fstab. Add it, or cairn will wait for this mount after a reboot.", p.MountPoint))
	}
	return nil
}

func (s *installation) take(dir string) error {
	from, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	to := s.Data()
	switch id, err := datadir.Read(vfs.OS(), from); {
	case err != nil:
		return err
	case id.Number == 0:
		return cli.Usage("%s is not a node's data directory: it has no %s", from, datadir.File)
	case relocate.Inside(to, from), relocate.Inside(from, to):
		return cli.Usage("the service's data is already in %s", to)
	}
	lock, err := vfs.OS().Lock(filepath.Join(from, "lock"))
	if err != nil {
		return fmt.Errorf("cannot lock %s; stop the node that uses it first: %w", from, err)
	}
	defer lock.Close()
	if err := relocate.Fits(from, to); err != nil {
		return err
	}
	if err := s.Stop(); err != nil {
		return err
	}
	stamp := time.Now().UTC().Format("20060102-150405")
	aside := filepath.Join(to, "aside-"+stamp)
	serves := false
	if err = relocate.SetAside(to, aside); err == nil {
		err = relocate.Copy(from, to, s.uid, s.gid)
	}
	if err == nil {
		serves, err = s.Start(startTimeout)
	}
	if err != nil {
		return fmt.Errorf("the service failed to start with the imported data; the original is still in %s, and the service's previous data is in %s: %w", from, aside, err)
	}
	// rename the source, so that nobody starts a second node on it by mistake
	taken := from + ".taken-" + stamp
	if err := os.Rename(from, taken); err != nil {
		return fmt.Errorf("the data was imported, but %s could not be renamed; do not start a node with it again: %w", from, err)
	}
	if !serves {
		s.out.Line("cairn is starting but is not ready yet: see systemctl status cairn.")
	}
	s.out.Line(fmt.Sprintf("The data was imported. After you have checked it, remove %s and %s.", taken, aside))
	return nil
}
