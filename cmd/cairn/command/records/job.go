package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/sharemember"
)

// The exit statuses with a special meaning.
const (
	statusRejected      = 65 // EX_DATAERR in sysexits.h
	statusNotExecutable = 126
	statusNotFound      = 127
)

const shell = "/bin/sh"

// retryDoublingsMax limits the growth of --retry-delay.
const retryDoublingsMax = 4

var (
	errRejected    = errors.New("the command rejected the record")
	errNotRunnable = errors.New("cannot run the command of --exec")
)

// job is the shell command that a worker runs for each record. A record reaches the command only
// through standard input, so the shell never interprets it.
type job struct {
	command             string
	timeout, retryDelay time.Duration
	stdout, stderr      io.Writer
}

func (j *job) isEmpty() bool { return strings.TrimSpace(j.command) == "" }

// checkSyntax has the shell parse the command without running it. The exit status of a syntax error
// would later look like a failed job.
func (j *job) checkSyntax(ctx context.Context) error {
	if j.isEmpty() {
		return nil
	}
	out, err := exec.CommandContext(ctx, shell, "-n", "-c", j.command).CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return cli.Usage("--exec is not a valid shell command: %s", bytes.TrimSpace(out))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errNotRunnable, err)
	}
	return nil
}

// delayAfter returns the time to wait after a record's nth delivery has failed.
func (j *job) delayAfter(n int) time.Duration {
	return j.retryDelay << min(max(n-1, 0), retryDoublingsMax)
}

// run returns nil if the command succeeds. When ctx ends, it kills the command and its children.
func (j *job) run(ctx context.Context, r *sharemember.Record, input []byte) error {
	if j.timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeoutCause(ctx, j.timeout, fmt.Errorf("the command was killed after %v (--exec-timeout)", j.timeout))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, shell, "-c", j.command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), j.stdout, j.stderr
	cmd.Env = append(os.Environ(), "RECORD_TOPIC="+r.Topic, fmt.Sprint("RECORD_PARTITION=", r.Partition),
		fmt.Sprint("RECORD_OFFSET=", r.Offset), fmt.Sprint("RECORD_DELIVERY_COUNT=", r.Deliveries))
	detach(cmd)
	cmd.WaitDelay = time.Second // a child in the background may keep the pipes open
	err := cmd.Run()
	switch status := cmd.ProcessState.ExitCode(); {
	case status == 0:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case status == statusRejected:
		return errRejected
	case cmd.ProcessState == nil, status == statusNotExecutable, status == statusNotFound:
		return fmt.Errorf("%w (%w): check that it exists and is executable", errNotRunnable, err)
	}
	return err
}
