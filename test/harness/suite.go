package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"cairn/test/nodes/cgroup"
)

// isolatedVariable is set in the process that MainIsolated starts.
const isolatedVariable = "TEST_CAIRN_ISOLATED"

// Tool is a command that a suite needs, and the Debian package that has it.
type Tool struct{ Command, Package string }

// Main is a suite's TestMain. It installs the missing tools, runs the tests, and removes the
// binaries that they have built.
func Main(m *testing.M, tools ...Tool) {
	exitOn(withTools(tools, func() error { m.Run(); return nil }))
}

// MainIsolated is like Main, but runs the tests in their own PID, mount and network namespaces,
// with only a loopback interface. However the tests end, the kernel then removes their processes,
// mounts and loop devices. It needs root.
func MainIsolated(m *testing.M, tools ...Tool) {
	if isolated() {
		syscall.CloseOnExec(guardSocket)
		exitOn(runInRoot("ip", "link", "set", "lo", "up"))
		Main(m)
		return
	}
	if os.Getuid() != 0 {
		exitOn(errors.New("this suite needs namespaces and loop devices: run it as root"))
	}
	tools = append(tools, Tool{"unshare", "util-linux"}, Tool{"ip", "iproute2"}, Tool{"mkfs.ext4", "e2fsprogs"})
	exitOn(withTools(tools, rerunIsolated))
}

// releases lists the commits that MainIsolated builds while it still has the network.
var releases []string

// NeedRelease makes ReleasedBinary of a commit work in an isolated suite. Call it before MainIsolated.
func NeedRelease(commit string) { releases = append(releases, commit) }

func isolated() bool { return os.Getenv(isolatedVariable) != "" }

func withTools(tools []Tool, run func() error) (err error) {
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		return err
	}
	for _, tool := range tools {
		if err := runInRoot("test/check/need", tool.Command, tool.Package); err != nil {
			return err
		}
	}
	if builds.dir, err = os.MkdirTemp("", "cairn."); err != nil {
		return err
	}
	return errors.Join(run(), os.RemoveAll(builds.dir))
}

func rerunIsolated() error {
	binary, err := currentBinary() // the build may need the network
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	args := append([]string{"--pid", "--kill-child", "--mount-proc", "--net", "--"}, os.Args...)
	cmd := exec.CommandContext(ctx, "unshare", args...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1", binaryVariable+"="+binary, "TMPDIR="+builds.dir)
	for _, commit := range releases {
		released, err := releasedBinary(commit)
		if err != nil {
			return err
		}
		cmd.Env = append(cmd.Env, binaryVariable+"_"+commit+"="+released)
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig is sent when the starting thread ends
	defer runtime.UnlockOSThread()
	sockets, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	cmd.ExtraFiles = []*os.File{os.NewFile(uintptr(sockets[1]), "guard")}
	var guard sync.WaitGroup
	guard.Go(func() { guardDisks(sockets[0]) })
	err = errors.Join(cmd.Run(), cmd.ExtraFiles[0].Close())
	guard.Wait()
	return errors.Join(err, cgroup.RemoveAll(cgroupPrefix(builds.dir)))
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
