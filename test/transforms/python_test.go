//go:build transforms

package transforms

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// output runs a program that must succeed, and returns its standard output.
func output(t testing.TB, stdin string, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", program, args, err, &stderr)
	}
	return string(out)
}

// cachedFolder has a script fill the folder $1, unless an earlier run with the same files has.
func cachedFolder(t testing.TB, name, script string, files ...string) string {
	t.Helper()
	hash := sha256.New()
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		hash.Write(text)
	}
	return output(t, "", "bash", "-ec", `root=$(cd ../.. && pwd); . "$root/test/conformance/downloads.sh"
		fill() { `+script+`; }; cached "$0" fill >&2; printf %s "$cache/$0"`, fmt.Sprintf("transforms-%s-%.6x", name, hash.Sum(nil)))
}

// python returns the interpreter of the virtual environment that test/python/NAME.txt describes.
func python(t testing.TB, name string) string {
	t.Helper()
	return output(t, "", "bash", "-ec", `root=$(cd ../.. && pwd); . "$root/test/conformance/downloads.sh"
		python_env "$0" >&2; printf %s "$venv/bin/python"`, name)
}

func decode[T any](t testing.TB, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v: %.200s", err, text)
	}
	return value
}

func decodeFile[T any](t testing.TB, path string) T {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return decode[T](t, string(text))
}

// distance is the largest difference between the numbers of two JSON values. It is infinite if they
// differ in anything else.
func distance(got, want any) (d float64) {
	switch want := want.(type) {
	case float64:
		if got, ok := got.(float64); ok {
			return math.Abs(got - want)
		}
	case []any:
		if got, ok := got.([]any); ok && len(got) == len(want) {
			for i := range want {
				d = max(d, distance(got[i], want[i]))
			}
			return d
		}
	case map[string]any:
		if got, ok := got.(map[string]any); ok && len(got) == len(want) {
			for name := range want {
				d = max(d, distance(got[name], want[name]))
			}
			return d
		}
	default:
		if got == want {
			return 0
		}
	}
	return math.Inf(1)
}

// transformed runs steps on all of a topic, and returns the final status and the output.
func (n *node) transformed(name, from, steps string) (status, []*kgo.Record) {
	n.t.Helper()
	n.cairn("transform", "create", name, "--from", from, "--to", name, "--steps", writeFile(n.t, "steps.toml", steps))
	s := n.drain(name)
	records := n.readAll(name)
	n.cairn("transform", "delete", name)
	return s, records
}
