// Command publish copies the results of `make bench` into the manual. It fills the marked sections
// of docs/operate/performance.md, and writes the plots and the results to docs/operate/performance/.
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
	"strings"

	"cairn/test/bench/results"
)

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

func publish(f *results.File, docs string) error {
	path, dir := filepath.Join(docs, "operate", "performance.md"), filepath.Join(docs, "operate", "performance")
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page, err := f.Update(string(old))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, image := range f.Plots() {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(image), 0o644); err != nil {
			return err
		}
	}
	return errors.Join(f.Write(filepath.Join(dir, "results.json")), os.WriteFile(path, []byte(page), 0o644))
}
