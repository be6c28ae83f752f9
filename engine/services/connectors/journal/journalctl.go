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
	"time"

	"cairn/engine/services/connect/collect"
	"cairn/engine/services/connect/governor"
	"cairn/engine/services/connect/task"
)

// journalctlBytes is the anonymous memory with which journalctl starts.
const journalctlBytes = 2 << 20

// errEnough ends a run of journalctl early.
var errEnough = errors.New("no further entry is needed")

// journalctl runs the program of that name. Reading the journal's files directly would need cgo, and
// its JSON output replaces long messages with null.
type journalctl struct {
	directory string // "" for the machine's own journal
	filters   []string
	memory    *governor.Lease
}

func journalctlOf(env *task.Env) journalctl {
	c := env.Config
	j := journalctl{directory: c.String("directory"), memory: env.Memory}
	for _, unit := range c.List("units") {
		j.filters = append(j.filters, "--unit="+unit)
	}
	if c.Has("severity") {
		j.filters = append(j.filters, "--priority="+c.String("severity"))
	}
	return j
}

func (j journalctl) roots() []string {
	if j.directory != "" {
		return []string{j.directory}
	}
	return []string{"/run/log/journal", "/var/log/journal"}
}

// everywhere returns the arguments that select all files, also those of other machines.
func (j journalctl) everywhere() []string {
	if j.directory != "" {
		return []string{"--merge", "--directory=" + j.directory}
	}
	return []string{"--merge"}
}

// from returns the arguments that read one boot, from the entry of a cursor on. --after-cursor would
// skip an entry if the cursor's own has been deleted. The cursor is passed without its wall time, so
// that journalctl cannot fall back to that.
func from(boot string, c cursor) []string {
	args := []string{"--no-tail", "_BOOT_ID=" + boot}
	if c.exists() {
		args = append(args, fmt.Sprintf("--cursor=s=%s;i=%x;b=%s;m=%x", c.series, c.number, c.boot, c.monotonic))
	}
	return args
}

// firstBytes keeps the start of what is written to it.
type firstBytes struct{ text []byte }

func (f *firstBytes) Write(b []byte) (int, error) {
	f.text = append(f.text, b[:min(len(b), 1024-len(f.text))]...)
	return len(b), nil
}

// each calls visit for each entry, until the output ends or visit returns an error.
func (j journalctl) each(ctx context.Context, args []string, visit func(*entry) error) error {
	return j.execute(ctx, append(args, j.everywhere()...), func(r *bufio.Reader) error {
		e, err := readEntry(r)
		if err == nil && e.get("__CURSOR") != nil {
			err = visit(&e)
		}
		return err
	})
}

// execute runs journalctl, and calls next until that returns an error, which is io.EOF at the end.
func (j journalctl) execute(ctx context.Context, args []string, next func(*bufio.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stderr firstBytes
	cmd := exec.CommandContext(ctx, "journalctl", append(args, "--output=export", "--all", "--no-pager")...)
	cmd.Env = []string{"LC_ALL=C", "PATH=" + os.Getenv("PATH")} // without the node's secrets, and its socket to systemd
	cmd.Stderr, cmd.WaitDelay, cmd.SysProcAttr = &stderr, time.Second, endWithParent()
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("journalctl is not installed, so this machine has no journal; use a syslog, file or node-log connector")
	} else if err != nil {
		return fmt.Errorf("start journalctl: %w", err)
	}
	// The kernel must kill the child before the node. Sandboxes such as gVisor lack this file.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
	forget := j.memory.Watch(cmd.Process.Pid, nil)
	for r := bufio.NewReaderSize(stdout, 16<<10); err == nil; {
		err = next(r)
	}
	ended := err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF)
	if !ended {
		cancel()
	}
	exit, message := cmd.Wait(), strings.Join(strings.Fields(string(stderr.text)), " ")
	switch {
	case forget(ctx.Err() == nil && cmd.ProcessState.ExitCode() < 0):
		return fmt.Errorf("the kernel has killed journalctl: %w", governor.ErrShort)
	case strings.Contains(message, "insufficient permissions") || strings.Contains(message, "not seeing messages") || exit != nil && strings.Contains(message, "Permission denied"):
		return errors.New("cairn has no permission to read the journal; " + collect.DropIn("SupplementaryGroups=systemd-journal"))
	case ended && exit != nil:
		return fmt.Errorf("journalctl: %w: %s", exit, message)
	case err == io.EOF || err == errEnough:
		return nil
	}
	return err
}

// first returns the first entry of a run, which is empty if there is none.
func (j journalctl) first(ctx context.Context, args ...string) (*entry, error) {
	found := &entry{}
	err := j.each(ctx, args, func(e *entry) error {
		found = e
		return errEnough
	})
	return found, err
}

// last returns the last entry of a boot.
func (j journalctl) last(ctx context.Context, boot string) (cursor, error) {
	e, err := j.first(ctx, "--reverse", "--lines=1", "_BOOT_ID="+boot)
	return e.cursor(), err
}

// seek returns the entry of a cursor as the journal has it now, or else the boot's next entry.
func (j journalctl) seek(ctx context.Context, boot string, at cursor) (found cursor, _ error) {
	err := j.each(ctx, from(boot, at), func(e *entry) error {
		if c := e.cursor(); !at.exists() || c.same(at) || c.compare(at) > 0 {
			found = c
			return errEnough
		}
		return nil
	})
	return found, err
}

// boots returns the IDs of the boots in one file, or in all files for "". --list-boots would omit boots
// whose times overlap.
func (j journalctl) boots(ctx context.Context, file string) (boots []string, _ error) {
	args := j.everywhere()
	if file != "" {
		args = []string{"--file=" + file}
	}
	err := j.execute(ctx, append(args, "--field=_BOOT_ID"), func(r *bufio.Reader) error {
		line, err := r.ReadSlice('\n')
		if id := strings.TrimSpace(string(line)); len(id) == 32 && strings.Trim(id, "0123456789abcdef") == "" {
			boots = append(boots, id)
		}
		return err
	})
	return boots, err
}
