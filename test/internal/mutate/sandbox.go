//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	sandboxArgument = "-enter-sandbox"
	sandboxFailed   = 125        // the exit code if the sandbox cannot be set up
	sandboxUser     = 1000       // not root, so that the command has no capabilities
	scratchDir      = "/dev/shm" // a private tmpfs, and the only writable directory
	memoryBytesMax  = 2 << 30
	outputBytesMax  = 1 << 20
)

var errNoSandbox = errors.New("cannot create a sandbox, which needs Linux 5.12 and user namespaces")

type usage struct{ elapsed, cpu time.Duration }

type result struct {
	passed bool
	killed bool // at a time limit
	output string
	used   usage
}

// runSandboxed runs a command with read-only file systems, limited memory and time, and its own
// network and processes. It starts this program again, which must call enterSandboxIfRequested.
func runSandboxed(dir string, env []string, limit usage, command ...string) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit.elapsed)
	defer cancel()
	args := append([]string{sandboxArgument, strconv.Itoa(int(limit.cpu.Seconds()))}, command...)
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	var output boundedOutput
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &output, &output
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + scratchDir, "HOME=" + scratchDir}, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: sandboxUser, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: sandboxUser, HostID: os.Getgid(), Size: 1}},
		AmbientCaps: []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN},
	}
	started := time.Now()
	err := cmd.Run()
	state := cmd.ProcessState
	if state == nil || state.ExitCode() == sandboxFailed {
		return result{}, fmt.Errorf("%w: %w %s", errNoSandbox, err, output)
	}
	used := usage{time.Since(started), state.UserTime() + state.SystemTime()}
	return result{passed: state.Success(), killed: !state.Exited(), output: string(output), used: used}, nil
}

// enterSandboxIfRequested does not return in a process that runSandboxed started.
func enterSandboxIfRequested() {
	if len(os.Args) > 3 && os.Args[1] == sandboxArgument && os.Getpid() == 1 {
		fmt.Fprintln(os.Stderr, enterSandbox(os.Args[2], os.Args[3:]))
		os.Exit(sandboxFailed)
	}
}

func enterSandbox(cpuSeconds string, command []string) error {
	runtime.LockOSThread() // capabilities belong to a thread
	seconds, err := strconv.ParseUint(cpuSeconds, 10, 64)
	if err != nil {
		return err
	}
	readOnly := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY, Propagation: unix.MS_PRIVATE}
	err = errors.Join(
		unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &readOnly),
		unix.Mount("tmpfs", scratchDir, "tmpfs", 0, fmt.Sprint("size=", uint64(memoryBytesMax))),
		startLoopback(),
		unix.Setrlimit(unix.RLIMIT_DATA, &unix.Rlimit{Cur: memoryBytesMax, Max: memoryBytesMax}),
		unix.Setrlimit(unix.RLIMIT_CPU, &unix.Rlimit{Cur: seconds, Max: seconds}),
		unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0),
	)
	if err != nil {
		return err
	}
	return unix.Exec(command[0], command, os.Environ())
}

func startLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

// boundedOutput keeps the first outputBytesMax bytes.
type boundedOutput []byte

func (o *boundedOutput) Write(p []byte) (int, error) {
	*o = append(*o, p[:min(len(p), outputBytesMax-len(*o))]...)
	return len(p), nil
}
