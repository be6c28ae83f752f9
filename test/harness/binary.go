package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// binaryVariable names a binary to test instead of the working tree. It does not begin with CAIRN_,
// because a node refuses such variables unless they are settings.
const binaryVariable = "TEST_CAIRN_BINARY"

// builds holds the binaries that this run has built. Its lock is held during a build.
var builds struct {
	sync.Mutex
	dir string // set by Main
}

// root returns the top directory of the repository.
var root = sync.OnceValues(func() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, missing := os.Stat(filepath.Join(dir, "test", "harness")); missing == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("the working directory is outside cairn's repository"), err)
})

// Source returns the absolute path of a file of the repository, since commands run elsewhere.
func Source(t testing.TB, path string) string {
	t.Helper()
	dir, err := root()
	Must(t, err)
	return filepath.Join(dir, path)
}

// Binary returns the cairn under test: the one in TEST_CAIRN_BINARY, or else a build of the working
// tree with the Makefile's flags.
func Binary(t testing.TB) string {
	t.Helper()
	binary, err := currentBinary()
	Must(t, err)
	return binary
}

// PreviousRelease is the only release that may share a cluster with this build, and to which this
// build may be downgraded.
const PreviousRelease = "b0ad1b00"

// ReleasedBinary returns the binary in TEST_CAIRN_BINARY_<commit>, or else builds that commit.
func ReleasedBinary(t testing.TB, commit string) string {
	t.Helper()
	binary, err := releasedBinary(commit)
	Must(t, err)
	return binary
}

func releasedBinary(commit string) (string, error) {
	return buildOnce(binaryVariable+"_"+commit, "cairn-"+commit, func(to string) error {
		return runInRoot("test/check/build-commit", commit, to)
	})
}

func currentBinary() (string, error) {
	return buildOnce(binaryVariable, "cairn", func(to string) error {
		// `make build` would replace bin/cairn, which another suite may be running.
		return runInRoot("make", "--eval", "harness: ; $(BUILD) -o '$(TO)' ./cmd/cairn", "harness", "TO="+to)
	})
}

func buildOnce(variable, name string, build func(to string) error) (string, error) {
	if given := os.Getenv(variable); given != "" {
		if filepath.IsAbs(given) {
			return given, nil
		}
		dir, err := root()
		return filepath.Join(dir, given), err
	}
	builds.Lock()
	defer builds.Unlock()
	if builds.dir == "" {
		return "", errors.New("TestMain must call harness.Main or harness.MainIsolated")
	}
	binary := filepath.Join(builds.dir, name)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	return binary, build(binary)
}

// runInRoot runs a program in the top directory of the repository. The error includes its output.
func runInRoot(args ...string) (err error) {
	cmd := exec.Command(args[0], args[1:]...)
	if cmd.Dir, err = root(); err != nil {
		return err
	}
	_, err = Run(cmd, "")
	return err
}
