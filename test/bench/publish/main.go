// Command publish copies the results of `make bench` into the manual. It fills the marked sections
// of three pages, and writes the plots and the results to docs/operate/performance/.
//
// Usage, from the repository's root:
//
//	go run ./test/bench/publish [-print] [-force] [-docs DIR] RESULTS.json
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cairn/test/bench/results"
)

// Paths in the manual.
const (
	guidePage      = "operate/performance.md"  // the overviews
	referencePage  = "reference/comparison.md" // the complete tables
	developersPage = "develop/benchmarks.md"   // the machine, the goals and the regression limits
	plotsDir       = "operate/performance"
)

// releases lists the commits of the releases in the order in which docs/upgrade.md numbers them.
var releases = []string{"cd9cfdc", "1fd5b15", "3a362fa", "4e93a59a", "5dc0186c", "b0ad1b00"}

func main() {
	docs := flag.String("docs", "docs", "directory of the manual")
	printOnly := flag.Bool("print", false, "print all tables and change no file")
	force := flag.Bool("force", false, "accept a run that is short, has failures or had uncommitted changes")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: publish [-print] [-force] [-docs DIR] RESULTS.json")
		os.Exit(2)
	}
	f, err := results.Read(flag.Arg(0))
	switch {
	case err != nil:
	case *printOnly:
		_, err = fmt.Print(f.Report())
	case !*force && (f.Short || len(f.Failures()) > 0 || strings.HasSuffix(f.Commit, "-dirty")):
		err = errors.New("the run is short, has failures or had uncommitted changes: repeat it, or use -force")
	default:
		err = publish(f, *docs)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "publish:", err)
		os.Exit(1)
	}
}

// publish writes nothing unless the run fills all pages, so that they never show different runs.
func publish(f *results.File, docs string) error {
	forUsers := withoutReleases(f)
	files := map[string]string{}
	for page, run := range map[string]*results.File{guidePage: forUsers, referencePage: forUsers, developersPage: f} {
		path := filepath.Join(docs, page)
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text, err := run.Update(string(old))
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		files[path] = numberReleases(text)
	}
	dir := filepath.Join(docs, plotsDir)
	for name, image := range forUsers.Plots() {
		files[filepath.Join(dir, name)] = image
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return f.Write(filepath.Join(dir, "results.json"))
}

// withoutReleases returns a copy of the run without the cells of cairn's earlier releases.
func withoutReleases(f *results.File) *results.File {
	current := *f
	current.Rows = nil
	for _, r := range f.Rows {
		row := *r
		row.Cells = slices.DeleteFunc(slices.Clone(r.Cells), func(c *results.Cell) bool {
			_, earlier := c.Commit()
			return earlier
		})
		current.Rows = append(current.Rows, &row)
	}
	return &current
}

// numberReleases replaces each "release COMMIT" with "release NUMBER".
func numberReleases(text string) string {
	for i, commit := range releases {
		text = strings.ReplaceAll(text, "release "+commit, fmt.Sprint("release ", i+1))
	}
	return text
}
