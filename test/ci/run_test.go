package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// cairn rejects unknown CAIRN_ variables, so the variables of .ci/run must not reach a suite.
func TestSuitesInheritNoCairnVariables(t *testing.T) {
	for _, tool := range []string{"setsid", "timeout", "ps"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed", tool)
		}
	}
	r := newRepository(t, "test/check/need")
	downloads, err := filepath.Abs(filepath.Join(root, "test/conformance/downloads.sh"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		".ci/suites": "build | 1 | always | sh suite\n",
		"suite":      "env; . '" + downloads + "'; echo \"downloads in $cache\"\n",
	} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cache := t.TempDir()
	out := r.run("sh", "-c", `chmod +x test/check/need && CAIRN_CACHE=$0 bash .ci/run`, cache)
	if strings.Contains(out, "\nCAIRN_") || !strings.Contains(out, "downloads in "+cache+"\n") {
		t.Errorf("want no CAIRN_ variable, and downloads in %s:\n%s", cache, out)
	}
}
