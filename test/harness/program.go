package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/platform/loopback"
	"cairn/test/nodes/process"
)

// logTailBytes is how much of each log a failed test prints.
const logTailBytes = 2000

// Spawn starts a program other than cairn, and kills it when the test ends.
func Spawn(t testing.TB, args ...string) *process.Process {
	t.Helper()
	p := &process.Process{}
	Must(t, p.Start(newLog(t, filepath.Base(args[0])), nil, args...))
	t.Cleanup(p.Forget)
	return p
}

// Run runs a program, and returns its standard output. The error wraps an *exec.ExitError with the
// standard error, and its text includes both output streams.
func Run(cmd *exec.Cmd, input string) (string, error) {
	var errs bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		exit.Stderr = errs.Bytes()
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(cmd.Path), strings.Join(cmd.Args[1:], " "), err, out, &errs)
	}
	return string(out), err
}

// Stderr returns the standard error of a program that has failed in Run, or else "". Unlike the
// error's text, it does not include the arguments.
func Stderr(err error) string {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return string(exit.Stderr)
	}
	return ""
}

// Output runs a program that must succeed, and returns its standard output.
func Output(t testing.TB, input string, args ...string) string {
	t.Helper()
	out, err := Run(exec.CommandContext(t.Context(), args[0], args[1:]...), input)
	Must(t, err)
	return out
}

// Path returns the variable PATH for scripts that call the cairn under test.
func Path(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	Must(t, os.Symlink(Binary(t), filepath.Join(dir, "cairn")))
	return "PATH=" + dir + ":" + os.Getenv("PATH")
}

// Shell returns a function that runs scripts with sh -e in one new directory, and returns both output
// streams. The scripts have only HOME, Path and the given variables.
func Shell(t testing.TB, env ...string) func(script string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	env = slices.Concat([]string{"HOME=" + dir}, env, []string{Path(t)})
	return func(script string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", "exec 2>&1\n"+script)
		cmd.Dir, cmd.Env = dir, env
		return Run(cmd, "")
	}
}

// Address returns a free loopback address, which stays free while its server restarts.
func Address(t testing.TB) string {
	t.Helper()
	address, err := loopback.Address()
	Must(t, err)
	return address
}

// File writes a private temporary file, and returns its path.
func File(t testing.TB, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	Must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// newLog creates a file whose end is printed if the test fails.
func newLog(t testing.TB, name string) string {
	t.Helper()
	f, err := os.CreateTemp(t.ArtifactDir(), name+".*.log")
	Must(t, err)
	Must(t, f.Close())
	ShowLog(t, name, f.Name())
	return f.Name()
}

// ShowLog prints the end of a file if the test fails.
func ShowLog(t testing.TB, name, path string) {
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := os.ReadFile(path) // an empty log says as much as the error would
			t.Logf("the end of the log of %s:\n%s", name, text[max(len(text)-logTailBytes, 0):])
		}
	})
}
