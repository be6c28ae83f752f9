package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cairn/test/bench/results"
)

const manual = "../../../docs"

var (
	section = regexp.MustCompile(`(?s)(<!-- results: [\w-]+ -->\n).*?(<!-- end of results -->)`)
	hash    = regexp.MustCompile(`\bg?[0-9a-f]{7,40}\b`)
)

func read(t *testing.T, docs, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(docs, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// emptyManual returns the published run, and a copy of the pages without their figures.
func emptyManual(t *testing.T) (f *results.File, docs string) {
	t.Helper()
	f, err := results.Read(filepath.Join(manual, plotsDir, "results.json"))
	if err != nil {
		t.Fatal(err)
	}
	docs = t.TempDir()
	for _, page := range []string{guidePage, referencePage, developersPage} {
		path := filepath.Join(docs, page)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(section.ReplaceAllString(read(t, manual, page), "$1$2")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return f, docs
}

func TestPublishFillsEachPage(t *testing.T) {
	f, docs := emptyManual(t)
	idle := f.Row("idle")
	idle.Cells = append(idle.Cells, &results.Cell{System: results.Latest, Nodes: 3, Samples: idle.Cells[0].Samples})
	if err := publish(f, docs); err != nil {
		t.Fatal(err)
	}
	for _, page := range []string{guidePage, referencePage} {
		text := read(t, docs, page)
		if text != read(t, manual, page) {
			t.Errorf("the tables of docs/%s differ from results.json", page)
		}
		if hash.MatchString(text) || strings.Contains(text, "cairn release") || strings.Contains(text, "Verdict") {
			t.Errorf("%s names a commit, a release or a verdict:\n%s", page, text)
		}
	}
	text := read(t, docs, developersPage)
	for _, want := range []string{"run: commit " + f.Commit, `÷ release \d \|`, `÷ flushing NATS \|`} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("%s lacks %q", developersPage, want)
		}
	}
	if !strings.Contains(read(t, docs, plotsDir+"/results.json"), results.Latest) {
		t.Error("results.json has lost the trials of a release")
	}
}

func TestLatestReleaseHasNumber(t *testing.T) {
	if name := numberReleases(strings.Replace(results.Latest, "cairn", "release", 1)); hash.MatchString(name) {
		t.Errorf("%s has no number: add its commit to releases", name)
	}
}

func TestOverviewShowsTheBestVariantOfPeersOnly(t *testing.T) {
	f, docs := emptyManual(t)
	cell := func(system string, rate, cpu float64) *results.Cell {
		return &results.Cell{System: system, Samples: []results.Sample{{Rate: rate, ConsumeCPU: cpu}}}
	}
	row := f.Row("bulk-64")
	row.RecordBytes = 1e6
	row.Cells = []*results.Cell{
		cell(results.Cairn, 10, 5), cell("cairn, replicated", 90, 1),
		cell(results.NATSSync, 20, 3), cell(results.NATSSync+", batches", 30, 4),
	}
	if err := publish(f, docs); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"MB/s | 10 | – | 30 | – | – |", "per record | 5 | – | 3 | – | – |"} {
		if !strings.Contains(read(t, docs, guidePage), want) {
			t.Errorf("%s lacks %q", guidePage, want)
		}
	}
}

func TestIncompleteRunChangesNoPage(t *testing.T) {
	f, docs := emptyManual(t)
	f.Rows = slices.DeleteFunc(f.Rows, func(r *results.Row) bool { return r.Table == "queues" }) // only in the reference
	before := read(t, docs, guidePage)
	if err := publish(f, docs); err == nil {
		t.Error("the run was accepted")
	}
	if read(t, docs, guidePage) != before {
		t.Errorf("%s has changed", guidePage)
	}
}
