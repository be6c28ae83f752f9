//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

var ampleTime = usage{time.Minute, time.Minute}

func sandboxed(t *testing.T, limit usage, script string, env ...string) result {
	t.Helper()
	r, err := runSandboxed(".", env, limit, "/bin/sh", "-c", script)
	if errors.Is(err, errNoSandbox) {
		t.Skip(err)
	}
	return r
}

func TestSandboxWritesOnlyItsTemporaryDirectory(t *testing.T) {
	outside := t.TempDir()
	r := sandboxed(t, ampleTime, `! rmdir "$OUTSIDE" && mkdir "$TMPDIR/own"`, "OUTSIDE="+outside)
	if _, err := os.Stat(outside); err != nil || !r.passed {
		t.Errorf("%v: %+v", err, r)
	}
}

func TestSandboxLimitsMemoryAndTime(t *testing.T) {
	if r := sandboxed(t, ampleTime, "ulimit -d; ulimit -t"); r.output != fmt.Sprint(memoryBytesMax>>10, "\n60\n") {
		t.Errorf("the limits are %q", r.output)
	}
	if r := sandboxed(t, usage{200 * time.Millisecond, time.Minute}, "sleep 600"); r.passed || !r.killed {
		t.Errorf("a command that hangs: %+v", r)
	}
}
