package siteops

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestOnlyASitesOwnVariablesMayBeUnused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shop1.toml")
	if err := os.WriteFile(path, []byte(`retention = "30d"`), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		loader   Loader
		warnings int
	}{
		"the site's file": {Loader{Site: "shop1", VariableFile: path}, 1},
		"--var":           {Loader{Site: "shop1", VariableFile: path, variables: []string{"retention=1d"}}, 0},
		"--var-file":      {Loader{VariableFile: path}, 0},
	} {
		var stderr strings.Builder
		c := &cobra.Command{}
		c.SetErr(&stderr)
		test.loader.content = []byte("[topics.readings]\n")
		for range 2 {
			if _, err := test.loader.Load(c, "site.toml"); (err == nil) != (test.warnings > 0) {
				t.Errorf("%s: the error is %v", name, err)
			}
		}
		if strings.Count(stderr.String(), `"retention"`) != test.warnings {
			t.Errorf("%s: the warnings are %q", name, &stderr)
		}
	}
}
