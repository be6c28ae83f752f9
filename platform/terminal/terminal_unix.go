//go:build unix

package terminal

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func isTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), getTermios)
	return err == nil
}

func columns(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

func hideInput(f *os.File) (restore func() error, _ error) {
	fd := int(f.Fd())
	was, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, err
	}
	silent := *was
	silent.Lflag &^= unix.ECHO
	silent.Lflag |= unix.ICANON | unix.ISIG
	restore = func() error { return unix.IoctlSetTermios(fd, setTermios, was) }
	return restore, unix.IoctlSetTermios(fd, setTermios, &silent)
}

// Typed reports whether a person has typed this process's command at the terminal f. An interactive
// shell makes each command the leader of the foreground process group. The commands of a script stay
// in the script's group.
func Typed(f *os.File) bool {
	group, err := unix.Getpgid(0)
	foreground, notTerminal := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	if err != nil || notTerminal != nil || foreground != group {
		return false
	}
	command := outermostSudo(os.Getpid(), os.Getppid())
	group, err = unix.Getpgid(command)
	return err == nil && group == command
}

// outermostSudo returns the sudo process that runs a process, or else the process itself. With
// use_pty, sudo gives its command a new process group even in a script. Only Linux has /proc.
func outermostSudo(process, parent int) int {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", parent))
	var next int
	if _, err := fmt.Sscanf(string(stat), "%d (sudo) %s %d", new(int), new(string), &next); err != nil {
		return process
	}
	return outermostSudo(parent, next)
}
