package journal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"cairn/engine/internal/services/connect/collect"
	"cairn/engine/internal/services/connect/task"
)

// errEnough ends a run of journalctl early.
var errEnough = errors.New("no further entry is needed")

// journalctl runs the program of that name. Reading the journal's files directly would need cgo, and
// its JSON output replaces long messages with null.
type journalctl struct {
	common  []string // arguments of every run
	filters []string
}

func journalctlOf(c task.Config) journalctl {
	// Without --merge, --follow shows only the current boot, even after a cursor of an earlier one.
	j := journalctl{common: []string{"--output=export", "--all", "--no-pager", "--merge"}}
	if c.Has("directory") {
		j.common = append(j.common, "--directory="+c.String("directory"))
	}
	for _, unit := range c.List("units") {
		j.filters = append(j.filters, "--unit="+unit)
	}
	if c.Has("severity") {
		j.filters = append(j.filters, "--priority="+c.String("severity"))
	}
	return j
}

// from returns the arguments that begin at the entry of a cursor. --after-cursor would skip an entry
// if the cursor's own has been deleted.
func from(cursor string) []string {
	if cursor == "" {
		return []string{"--no-tail"}
	}
	return []string{"--no-tail", "--cursor=" + cursor}
}

// firstBytes keeps the start of what is written to it.
type firstBytes struct{ text []byte }

func (f *firstBytes) Write(b []byte) (int, error) {
	f.text = append(f.text, b[:min(len(b), 1024-len(f.text))]...)
	return len(b), nil
}

// each calls visit for each entry, until the output ends or visit returns an error.
func (j journalctl) each(ctx context.Context, args []string, visit func(*entry) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stderr firstBytes
	cmd := exec.CommandContext(ctx, "journalctl", append(args, j.common...)...)
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")} // without the node's secrets, and its socket to systemd
	cmd.Stderr, cmd.WaitDelay, cmd.SysProcAttr = &stderr, time.Second, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("journalctl is not installed, so this machine has no journal; use a syslog, file or node-log connector")
	} else if err != nil {
		return fmt.Errorf("start journalctl: %w", err)
	}
	for r := bufio.NewReaderSize(stdout, 16<<10); err == nil; {
		var e entry
		if e, err = readEntry(r); err == nil && e.get("__CURSOR") != nil {
			err = visit(&e)
		}
	}
	ended := err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF)
	if !ended {
		cancel()
	}
	exit, said := cmd.Wait(), strings.Join(strings.Fields(string(stderr.text)), " ")
	switch {
	case strings.Contains(said, "insufficient permissions") || strings.Contains(said, "not seeing messages") || exit != nil && strings.Contains(said, "Permission denied"):
		return errors.New("cairn has no permission to read the journal; " + collect.DropIn("SupplementaryGroups=systemd-journal"))
	case ended && exit != nil:
		return fmt.Errorf("journalctl: %w: %s", exit, said)
	case err == io.EOF || err == errEnough:
		return nil
	}
	return err
}

// firstCursor returns the cursor of the first entry of a run without filters, or "" if there is none.
func (j journalctl) firstCursor(ctx context.Context, args ...string) (cursor string, _ error) {
	err := j.each(ctx, args, func(e *entry) error {
		cursor = string(e.get("__CURSOR"))
		return errEnough
	})
	return cursor, err
}
