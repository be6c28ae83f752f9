package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSkipsAndFailuresOfUnitTestsAreShown(t *testing.T) {
	if round := os.Getenv("TEST_SKIPS_ROUND"); round != "" {
		playRound(t, round)
		return
	}
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	script := `echo plain text; for round in $2; do
		TEST_SKIPS_ROUND=$round go tool test2json -p p "$0" -test.v=test2json -test.run "$1"; done`
	if testing.Short() { // go tool first compiles test2json, so replay its recorded output
		script = `echo plain text; for round in $2; do cat testdata/$round.json; done; [ $round = skip ] || [ $round = pass ]`
	}
	for _, c := range []struct {
		rounds, want string
		skips        int
		fails        bool
	}{
		{"skip", "needs a tool)", 1, false},
		{"skip pass", "plain text", 0, false},
		{"fail", "wrong result", 0, true},
		{"crash", "last words", 0, true},
	} {
		raw, err := exec.Command(filepath.Join(root, "test/check/skips"), "sh", "-c", script, os.Args[0], t.Name(), c.rounds).CombinedOutput()
		out := string(raw)
		if (err != nil) != c.fails || !strings.Contains(out, c.want) || strings.Count(out, "--- SKIP: ") != c.skips || strings.Contains(out, "noise") {
			t.Errorf("want %+v, got error %v and:\n%s", c, err, out)
		}
	}
}

func playRound(t *testing.T, round string) {
	switch round {
	case "skip":
		t.Skip("needs a tool")
	case "pass":
		t.Log("noise")
	case "fail":
		t.Error("wrong result")
	case "crash":
		t.Log("last words")
		os.Exit(3)
	}
}
