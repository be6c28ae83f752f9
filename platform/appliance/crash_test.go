package appliance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Each run of the child process reports the crash of the run before it, once.
func TestCrashIsReportedByTheNextProcess(t *testing.T) {
	const fileVariable, panicVariable = "TEST_CRASH_FILE", "TEST_CRASH_PANIC"
	if file := os.Getenv(fileVariable); file != "" {
		if err := armCrashFile(file, func(trace string) { _, _ = os.Stdout.WriteString(trace) }); err != nil {
			t.Fatal(err)
		}
		if text := os.Getenv(panicVariable); text != "" {
			go func() { panic(text) }()
			select {}
		}
		return
	}
	file := filepath.Join(t.TempDir(), crashName)
	for _, run := range []struct{ panics, reports string }{
		{"", ""},
		{"first \x1b[2J" + strings.Repeat("x", 1000), ""},
		{"second" + strings.Repeat("y", crashBytes), `panic: first \x1b[2J`},
		{"third", "panic: second"},
		{"", "panic: third\n\ngoroutine"},
		{"", ""},
	} {
		c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		c.Env = append(os.Environ(), fileVariable+"="+file, panicVariable+"="+run.panics)
		out, err := c.Output()
		got := string(out)
		if (err != nil) != (run.panics != "") || !strings.HasPrefix(got, run.reports) || run.reports == "" && strings.Contains(got, "panic") {
			t.Fatalf("got %.200q, %v; want %q", got, err, run.reports)
		}
		if strings.Contains(got, "third") && strings.Contains(got, "yyy") {
			t.Errorf("a report has the rest of an earlier trace: %.200q", got)
		}
	}
}
