// Package smalldisk gives a test a small device that really fills up. It is for code that writes
// files without package vfs, and for tests of whole nodes. It is for tests only, and starts no
// goroutine.
package smalldisk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// inside is the environment variable that marks the child process, which has its own mount
// namespace.
const inside = "CAIRN_TEST_SMALLDISK"

// Run calls f with an empty directory on a device of the given size. The test must do nothing
// before or after Run.
//
// Run reruns the test in a child process that is allowed to mount a device. The mount disappears
// when that process exits. If the kernel does not allow the mount, the test is skipped.
func Run(t *testing.T, bytes int64, f func(dir string)) {
	t.Helper()
	if os.Getenv(inside) == "" {
		rerunInNamespace(t)
		return
	}
	dir := t.TempDir()
	if err := syscall.Mount("cairn-test", dir, "tmpfs", 0, fmt.Sprintf("size=%d", bytes)); err != nil {
		fmt.Println(refused, err)
		return
	}
	defer func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }()
	f(dir)
}

// refused is what the child process prints if it is not allowed to mount.
const refused = "no device can be mounted here:"

func rerunInNamespace(t *testing.T) {
	t.Helper()
	test := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	test.Env = append(os.Environ(), inside+"=1")
	test.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	out, err := test.CombinedOutput()
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) {
		t.Skipf("cannot start a process in a new mount namespace: %v", err)
	}
	if at := string(out); err == nil && strings.Contains(at, refused) {
		t.Skip(at)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}
