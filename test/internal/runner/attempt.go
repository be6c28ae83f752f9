package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cairn/test/internal/runner/results"
)

const (
	// leftoverTimeout is how long a process may outlive its suite.
	leftoverTimeout = 5 * time.Second
	pollInterval    = 100 * time.Millisecond
)

// attempt is one execution of a command.
type attempt struct {
	args, env []string
	dir, log  string
	follow    bool      // print the log as it grows
	deadline  time.Time // zero for none
}

// run returns when all processes of the command have ended. The error is for a failure of the runner,
// not of the command.
func (a attempt) run(ctx context.Context) (result results.Attempt, err error) {
	if !a.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, a.deadline)
		defer cancel()
	}
	log, err := os.OpenFile(a.log, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()

	cmd, began := a.command(ctx, log), time.Now()
	if err := cmd.Start(); errors.Is(err, context.DeadlineExceeded) {
		return results.Attempt{Outcome: results.TooLate}, nil
	} else if err != nil {
		return result, err
	}
	if a.follow {
		defer follow(a.log)()
	}
	switch failure := cmd.Wait(); {
	case failure == nil:
		result.Outcome = results.Passed
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		result.Outcome = results.TimedOut
	default:
		result.Outcome = results.Failed
	}
	result.Wall, result.CPU = time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	return result, clearSession(cmd.Process.Pid, log)
}

// command runs in a session of its own, under timeout(1) without a limit. That program passes
// SIGTERM on to the process group and follows it with SIGKILL, even if the runner has been killed.
func (a attempt) command(ctx context.Context, log *os.File) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "timeout", append([]string{"--kill-after=30", "0"}, a.args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = a.dir, log, log
	cmd.Env = append(cmd.Environ(), a.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd
}

// follow prints a growing file until stop is called. With a pipe instead, a process that was left
// behind could block the runner.
func follow(path string) (stop func()) {
	f, err := os.Open(path)
	if err != nil {
		return func() { fmt.Println(err) }
	}
	stopped := make(chan struct{})
	show := func() { _, _ = io.Copy(os.Stdout, f) } // the file still has what cannot be printed
	go func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(pollInterval):
				show()
			}
		}
	}()
	return func() {
		stopped <- struct{}{}
		show()
		_ = f.Close()
	}
}

// clearSession waits for the remaining processes of a session, and then kills them.
func clearSession(session int, log io.Writer) error {
	left := processesOf(session)
	for deadline := time.Now().Add(leftoverTimeout); left != "" && time.Now().Before(deadline); left = processesOf(session) {
		time.Sleep(pollInterval)
	}
	if left == "" {
		return nil
	}
	for line := range strings.Lines(left) {
		var pid int
		if _, err := fmt.Sscan(line, &pid); err == nil && pid > 1 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended by now
		}
	}
	_, err := fmt.Fprintf(log, "=== processes were left behind, and are ended now:\n%s", left)
	return err
}

func processesOf(session int) string {
	out, _ := exec.Command("ps", "-o", "pid=,args=", "-s", strconv.Itoa(session)).Output() // it fails if there is none
	return string(out)
}
