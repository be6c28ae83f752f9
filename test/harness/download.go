package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// downloadFunctions defines need, cached, maven_jars, kafka_jars and python_env.
const downloadFunctions = `root=$0; . "$root/test/check/downloads.sh"; . "$root/test/suites/conformance/kafka/reference.sh"`

// Need installs a Debian package unless a command, or a file given by its absolute path, exists.
func Need(t testing.TB, name, debian string) {
	t.Helper()
	if _, err := os.Stat(name); err != nil || !filepath.IsAbs(name) {
		Must(t, runInRoot("test/check/need", name, debian))
	}
}

// Download runs a bash script that has the functions of the suites' download cache. It then expands
// the script's variables in result, such as "$venv/bin/python", and returns that.
func Download(t testing.TB, script, result string, args ...string) string {
	t.Helper()
	out, err := download(script, result, args...)
	Must(t, err)
	return out
}

// NeedDownload is Download for an isolated suite, which has no network. Call it before MainIsolated.
// An environment variable carries the result into the namespaces.
func NeedDownload(variable, script, result string) string {
	if !isolated() {
		out, err := download(script, result)
		exitOn(errors.Join(err, os.Setenv(variable, out)))
	}
	return os.Getenv(variable)
}

func download(script, result string, args ...string) (string, error) {
	dir, err := root()
	if err != nil {
		return "", err
	}
	script = fmt.Sprintf("%s\n{\n%s\n} >&2\nprintf %%s \"%s\"", downloadFunctions, script, result)
	return Run(exec.Command("bash", append([]string{"-ec", script, dir}, args...)...), "")
}
