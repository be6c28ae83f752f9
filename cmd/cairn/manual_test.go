package main

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The manual under docs/ is kept true here: reference pages and tables that follow from the code
// are generated, and what other pages quote from the code must be in it.

//go:generate go test . -run ^TestReferenceIsCurrent$ -manual.write

var writeManual = flag.Bool("manual.write", false, "write the generated pages of docs/ instead of comparing them")

const (
	manual = "../../docs"
	readme = "../../README.md"
)

// allPages returns the paths of the README and of the pages in all folders of the manual.
func allPages(t *testing.T) []string {
	t.Helper()
	pages := []string{readme}
	err := filepath.WalkDir(manual, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// writtenPages is allPages without the generated reference.
func writtenPages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(allPages(t), func(page string) bool { return strings.Contains(read(t, page), "<!-- Generated") })
}

// The README stays short enough to read at once. Words are counted as by wc -w.
func TestLengthOfTheReadme(t *testing.T) {
	const wordsMax = 700
	if n := len(strings.Fields(read(t, readme))); n > wordsMax {
		t.Errorf("README.md has %d words, want at most %d", n, wordsMax)
	}
}

// Only the upgrade page names the commits of releases. Other pages use their numbers.
func TestReleasesAreNamedOnce(t *testing.T) {
	for _, commit := range []string{"cd9cfdc", "1fd5b15", "3a362fa", "4e93a59", "b0ad1b0"} {
		var pages []string
		for _, page := range allPages(t) {
			pages = append(pages, slices.Repeat([]string{page}, strings.Count(read(t, page), commit))...)
		}
		if !slices.Equal(pages, []string{manual + "/upgrade.md"}) {
			t.Errorf("%s is named in %q, want once in upgrade.md", commit, pages)
		}
	}
}

func TestIndexOfTheManual(t *testing.T) {
	index := read(t, filepath.Join(manual, "README.md"))
	for _, page := range allPages(t) {
		name := strings.TrimPrefix(page, manual+"/")
		if filepath.Base(name) != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md does not link to %s", name)
		}
	}
}

func TestReferenceIsCurrent(t *testing.T) {
	for _, variable := range os.Environ() { // they are the defaults of some flags
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "CAIRN_") {
			t.Setenv(name, "")
		}
	}
	requested := requestForReference(t)
	for path, text := range map[string]string{
		"reference/settings.md": settingsPage(),
		"reference/commands.md": commandsPage(),
		"reference/metrics.md":  metricsPage(t, requested.metrics),
		"reference/findings.md": findingsPage(t),
		"reference/apis.md":     apisPage(requested),
		"reference/access.md":   accessPage(t),
		"reference/limits.md":   withTable(t, "reference/limits.md", limitsTable()),
	} {
		path = filepath.Join(manual, path)
		if *writeManual {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if old, err := os.ReadFile(path); err != nil || string(old) != text {
			t.Errorf("%s is not what the code says (%v): run `make generate`", strings.TrimPrefix(path, "../../"), err)
		}
	}
}

// withTable is a page with another table between its marks.
func withTable(t *testing.T, page, table string) string {
	t.Helper()
	text := read(t, filepath.Join(manual, page))
	head, rest, ok := strings.Cut(text, ": make generate -->\n")
	_, tail, end := strings.Cut(rest, "<!-- end -->")
	if !ok || !end {
		t.Fatalf("docs/%s has no marks for its generated table", page)
	}
	return head + ": make generate -->\n\n" + table + "\n<!-- end -->" + tail
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// source is the text of all Go files but tests.
func source(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, root := range []string{"../../cmd", "../../configs", "../../engine", "../../platform"} {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			all.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}

var quoted = regexp.MustCompile("`([^`]+)`")

// Who searches for a line of the log must find it, so that the page follows when a text changes.
func TestTroubleshootingQuotesTheCode(t *testing.T) {
	code, found := source(t), 0
	for line := range strings.Lines(read(t, filepath.Join(manual, "operate/troubleshooting.md"))) {
		columns := strings.Split(line, "|")
		if len(columns) != 6 || strings.HasPrefix(columns[1], "---") {
			continue // only these tables have a line of the log, in their second column
		}
		for _, q := range quoted.FindAllStringSubmatch(columns[2], -1) {
			if found++; !strings.Contains(code, q[1]) && !strings.HasPrefix(q[1], "kcat ") {
				t.Errorf("docs/operate/troubleshooting.md looks for %q, and nothing says it", q[1])
			}
		}
	}
	if found < 20 {
		t.Errorf("found only %d quotes: the tables are read wrongly", found)
	}
}

var (
	consoleText = regexp.MustCompile("(?ms)^```console\n(.*?)^```")
	word        = regexp.MustCompile(`'[^']*'|\S+`)
	number      = regexp.MustCompile(`\S*\d\S*`)
)

// The examples of pages that begin with a fresh node print what the page shows, but for numbers.
func TestExamplesOfTheManual(t *testing.T) {
	pages := map[string]string{}
	for _, name := range []string{"start/first-node", "use/kafka", "operate/backup"} {
		pages[name] = read(t, filepath.Join(manual, name+".md"))
	}
	t.Chdir(t.TempDir()) // where they write files
	for name, text := range pages {
		t.Run(name, func(t *testing.T) {
			s, run := serveNode(t), 0
			for _, block := range consoleText.FindAllStringSubmatch(text, -1) {
				for _, example := range strings.Split("\n"+block[1], "\n$ ")[1:] {
					line, want, _ := strings.Cut(example, "\n")
					var args []string
					for _, w := range word.FindAllString(line, -1) {
						args = append(args, strings.Trim(w, "'"))
					}
					if args[0] != "cairn" || args[1] == "start" || args[1] == "dump" { // dump is given the files of a node that was started by hand
						continue
					}
					got := s.doArgs("", args[1:])
					if run++; looks(got.out+got.errs) != looks(want) {
						t.Errorf("%s prints\n%s%s\nand docs/%s.md shows\n%s", line, got.out, got.errs, name, want)
					}
				}
			}
			if run < 2 {
				t.Errorf("only %d examples: the page is read wrongly", run)
			}
		})
	}
}

// looks is a text without what differs from run to run.
func looks(text string) string {
	return strings.Join(strings.Fields(number.ReplaceAllString(text, "N")), " ")
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	fence   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	noWord  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchor is what GitHub makes of a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(noWord.ReplaceAllString(strings.ToLower(strings.TrimSpace(heading)), ""), " ", "-")
}

// anchors are what links can point to in a page.
func anchors(t *testing.T, page string) (all []string) {
	for _, h := range heading.FindAllStringSubmatch(fence.ReplaceAllString(read(t, page), ""), -1) {
		all = append(all, anchor(h[1]))
	}
	return all
}

// repositoryPath is a file or folder of the repository that a page names in its text, as
// `test/bench/run --short`.
var repositoryPath = regexp.MustCompile("[`|\n]((?:test|engine|platform|cmd|configs|docs|\\.ci)/[\\w./{},*-]*)")

func TestPathsOfTheManual(t *testing.T) {
	found := 0
	for _, page := range writtenPages(t) {
		for _, m := range repositoryPath.FindAllStringSubmatch(read(t, page), -1) {
			found++
			// engine/{api,limits} names two paths.
			prefix, names, _ := strings.Cut(strings.TrimRight(m[1], ",}"), "{")
			for name := range strings.SplitSeq(names, ",") {
				if there, err := filepath.Glob(filepath.Join("../..", prefix+name)); err != nil || len(there) == 0 {
					t.Errorf("%s names %s, which is not there", page, prefix+name)
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d paths: the pages are read wrongly", found)
	}
}

func TestLinksOfTheManual(t *testing.T) {
	anchorsOf := map[string][]string{}
	for _, page := range allPages(t) {
		for _, l := range link.FindAllStringSubmatch(fence.ReplaceAllString(read(t, page), ""), -1) {
			path, section, _ := strings.Cut(l[1], "#")
			if strings.Contains(path, "://") {
				continue
			}
			to := page
			if path != "" {
				to = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s: %v", page, l[1], err)
				continue
			}
			if section != "" && anchorsOf[to] == nil {
				anchorsOf[to] = anchors(t, to)
			}
			if section != "" && !slices.Contains(anchorsOf[to], section) {
				t.Errorf("%s links to %s, and there is no such heading", page, l[1])
			}
		}
	}
}
