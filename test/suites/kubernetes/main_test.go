//go:build kubernetes

package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cairn/test/nodes/process"
)

// waitTimeout limits each wait. It is shorter than cairn.rebalance.away.ms, so that no test passes only
// because the cluster has given up on an offline node.
const waitTimeout = 8 * time.Minute

var (
	downloads = os.Getenv("TEST_DOWNLOADS") // the output of the script fetch
	packages  = os.Getenv("TEST_PACKAGES")
	cairn     string // the binary of the packages
	chart     string // the packaged chart
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "cairn-kubernetes.")
	if err == nil {
		err = prepare(dir)
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

func prepare(dir string) error {
	// The tests change the network and mount files over /etc.
	for _, kind := range []string{"net", "mnt"} {
		own, _ := os.Readlink("/proc/self/ns/" + kind)
		parent, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/%s", os.Getppid(), kind))
		if downloads == "" || own == parent {
			return fmt.Errorf("these tests need a %s namespace of their own: start them with test/suites/kubernetes/run", kind)
		}
	}
	for _, variable := range os.Environ() { // cairn would take them for settings
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "CAIRN_") || strings.HasPrefix(name, "KUBE") || strings.HasSuffix(strings.ToLower(name), "_proxy") {
			_ = os.Unsetenv(name)
		}
	}
	_ = os.Setenv("PATH", filepath.Join(downloads, "tools/bin")+":"+os.Getenv("PATH"))
	_ = os.Setenv("HOME", dir)
	archives, _ := filepath.Glob(filepath.Join(packages, "cairn_*_amd64.tar.gz"))
	charts, _ := filepath.Glob(filepath.Join(packages, "cairn-*.tgz"))
	if len(archives) != 1 || len(charts) != 1 {
		return fmt.Errorf("want one archive and one chart in %s, found %q and %q", packages, archives, charts)
	}
	cairn, chart = filepath.Join(dir, "root/usr/bin/cairn"), charts[0]
	if _, err := try("", "tar", "-xzf", archives[0], "-C", dir, "--strip-components=1"); err != nil {
		return err
	}
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		return err
	}
	return syscall.Mount("netns", "/run/netns", "tmpfs", 0, "")
}

// try runs a command with the given standard input, and returns its standard output.
func try(input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	var stderr bytes.Buffer
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.Stdin, c.Stderr = strings.NewReader(input), &stderr
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := c.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out, stderr.Bytes())
	}
	return string(out), err
}

// run is try for a command that must succeed.
func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try("", args...)
	must(t, err)
	return out
}

// shell runs a formatted shell script that must succeed.
func shell(t *testing.T, format string, args ...any) {
	t.Helper()
	run(t, "sh", "-ec", fmt.Sprintf(format, args...))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually waits until check succeeds.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(500 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
}

func write(t *testing.T, name, content string) string {
	t.Helper()
	must(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

// overlay mounts a file with the given content over a system file, until the test ends.
func overlay(t *testing.T, name, content string) {
	t.Helper()
	must(t, syscall.Mount(write(t, filepath.Join(t.TempDir(), "file"), content), name, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { _ = syscall.Unmount(name, syscall.MNT_DETACH) })
}

// daemon returns a process that is killed when the test ends. A failed test prints the end of its log.
func daemon(t *testing.T, log string) *process.Process {
	p := &process.Process{}
	t.Cleanup(func() {
		p.Kill()
		if b, _ := os.ReadFile(log); t.Failed() {
			t.Logf("the end of %s:\n%s", filepath.Base(log), b[max(0, len(b)-6<<10):])
		}
	})
	return p
}

// bridge creates a bridge with the given address and prefix length, until the test ends.
func bridge(t *testing.T, name, address string) {
	shell(t, "ip link add %[1]s type bridge; ip address add %[2]s dev %[1]s; ip link set %[1]s up", name, address)
	t.Cleanup(func() { _, _ = try("", "ip", "link", "delete", name) })
}

// attach creates a network namespace without multicast on a bridge, until the test ends.
func attach(t *testing.T, name, bridge, address string) {
	shell(t, `ip netns add %[1]s; ip link add %[1]s type veth peer eth0 netns %[1]s; ip link set %[1]s master %[2]s up
		ip -n %[1]s link set lo up; ip -n %[1]s link set eth0 multicast off up; ip -n %[1]s address add %[3]s dev eth0`, name, bridge, address)
	t.Cleanup(func() { _, _ = try("", "sh", "-c", `ip link delete "$0"; ip netns delete "$0"`, name) })
}

func port(host string, number int) string { return net.JoinHostPort(host, fmt.Sprint(number)) }
