//go:build unix

package records

import (
	"os/exec"
	"syscall"
)

// detach gives a command its own session, all of which is killed on a timeout.
func detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C stops the worker, and lets the command finish
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
