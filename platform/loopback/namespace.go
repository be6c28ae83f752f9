package loopback

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// InNamespace reruns the calling test in a child process with an isolated network namespace, where
// the test can add and remove interfaces. It returns true in the child and false in the parent. The
// test is skipped without root, or if the child skips it.
func InNamespace(t *testing.T) bool {
	t.Helper()
	const inside = "CAIRN_TEST_NAMESPACE"
	if os.Getenv(inside) == t.Name() {
		IP(t, "link set lo up")
		return true
	}
	if _, err := exec.LookPath("ip"); err != nil || os.Getuid() != 0 {
		t.Skip("network namespaces need root and the ip command")
	}
	if os.Getenv("CAIRN_EMULATED") != "" {
		t.Skip("qemu-user cannot start a process in a new namespace")
	}
	c := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=120s")
	c.Env = append(os.Environ(), inside+"="+t.Name())
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := c.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skip("network namespaces are not allowed here")
	}
	if err == nil && strings.Contains(string(out), "--- SKIP: "+t.Name()) {
		t.Skipf("%s", out)
	}
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatalf("%v\n%s", err, out)
	}
	return false
}

// IP runs the ip command with the space-separated arguments in line. Use it only inside
// InNamespace.
func IP(t *testing.T, line string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), "ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v\n%s", line, err, out)
	}
}
