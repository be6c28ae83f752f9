//go:build uplink

package uplink

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	binary = flag.String("uplink.cairn", "", "the cairn binary; by default it is built")
	keep   = flag.Bool("uplink.keep", false, "keep the logs and data")
)

const (
	patience = 3 * time.Minute
	// workVariable names the work directory to the process inside the namespaces.
	workVariable = "UPLINK_WORK"
)

// The work directory has the binaries "cairn" and "released", and the jars "kafka" and "mirror".
var work = os.Getenv(workVariable)

func TestMain(m *testing.M) {
	flag.Parse()
	if work != "" {
		code := m.Run()
		stopShared()
		os.Exit(code)
	}
	if err := runIsolated(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// prepare installs and downloads what the tests need. Its argument is the work directory.
const prepare = `set -e; root=$(cd ../.. && pwd)
. "$root/test/conformance/downloads.sh"; . "$root/test/conformance/kafka/reference.sh"
if [ -n "$3" ]; then cp "$3" "$1/cairn"; else CGO_ENABLED=0 go build -trimpath -o "$1/cairn" cairn/cmd/cairn; fi
need ip iproute2
if [ "$2" = Baseline ]; then exit; fi
need java openjdk-17-jre-headless
kafka_jars
ln -s "$cache/kafka-$kafka_version" "$1/kafka"
if [ -n "$2" ]; then
	maven_jars "mirror-$kafka_version" "org.apache.kafka:connect-mirror:$kafka_version" "org.apache.kafka:connect-runtime:$kafka_version"
	ln -s "$cache/mirror-$kafka_version" "$1/mirror"
fi
build_release() { "$root/test/check/build-commit" 1fd5b15 "$1/cairn"; }
cached "cairn-1fd5b15-$(go env GOVERSION)" build_release
ln -s "$cache/cairn-1fd5b15-$(go env GOVERSION)/cairn" "$1/released"`

// runIsolated prepares a work directory, and runs this program again in new namespaces. Every
// process and mount ends with that program.
func runIsolated() error {
	dir, err := os.MkdirTemp("", "uplink")
	if err != nil {
		return err
	}
	if *keep {
		fmt.Println("logs and data are in", dir)
	} else {
		defer os.RemoveAll(dir)
	}
	if err := run("bash", "-c", prepare, "prepare", dir, flag.Lookup("test.bench").Value.String(), *binary); err != nil {
		return err
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), workVariable+"="+dir), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("create namespaces, which needs root: %w", err)
	}
	return cmd.Wait()
}

func run(args ...string) error {
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// eventually waits until check returns nil, and fails with its last error if that takes too long.
func eventually(t testing.TB, check func() error) {
	t.Helper()
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(patience); ; <-poll.C {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %v: %v", patience, err)
		}
	}
}

// expect returns an error with the message unless ok is true.
func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// directory returns a new directory inside the work directory.
func directory(t testing.TB) string {
	dir, err := os.MkdirTemp(work, strings.ReplaceAll(t.Name(), "/", "-"))
	must(t, err)
	return dir
}

// showOnFailure prints the end of a log if the test fails.
func showOnFailure(t testing.TB, path string) {
	t.Cleanup(func() {
		if text, err := os.ReadFile(path); t.Failed() && err == nil {
			t.Logf("the end of %s:\n%s", filepath.Base(path), text[max(len(text)-3000, 0):])
		}
	})
}
