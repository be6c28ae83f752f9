package results

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cairn/test/bench/measure"
)

// column is one column of a table of cells.
type column struct {
	heading string
	text    func(*Row, *Cell) string
}

var (
	rateColumn    = column{"Records/s", func(_ *Row, c *Cell) string { return spread(c.figures(rate)) }}
	p50Column     = latencyColumn("p50, ms", p50)
	p99Column     = latencyColumn("p99, ms", p99)
	wearColumn    = medianColumn("Device bytes per byte", wear)
	cpuColumn     = medianColumn("CPU, µs per record", cpuPerRecord)
	memoryColumn  = column{"Memory, MB", memoryText}
	latencyTable  = []column{rateColumn, p50Column, p99Column, cpuColumn, memoryColumn}
	cardTable     = []column{rateColumn, p50Column, p99Column, wearColumn, cpuColumn, memoryColumn}
	producedBytes = megabytesColumn("Produce, MB/s", rate)
	consumedBytes = megabytesColumn("Consume, MB/s", consumeRate)
)

// tables lists the tables in the order of the report. Row.Table names one of them.
var tables = []struct {
	name, title string
	columns     []column
}{
	{"card", "One node on the SD card model", cardTable},
	{"sustained", "Highest sustained durable rate on the SD card model", []column{
		{"Sustained records/s", func(_ *Row, c *Cell) string { return number(c.Sustained) }},
		{"Lowest rate that failed", func(_ *Row, c *Cell) string { return number(c.Unsustained) }},
		confirmedColumn("p50, ms", p50), confirmedColumn("p99, ms", p99), confirmedColumn("Device bytes per byte", wear)}},
	{"batched", "Large batches on the SD card model, without a latency bound", cardTable},
	{"wear", "Wear of the SD card model over 30 minutes", []column{medianColumn("GB a day", gigabytesPerDay), p50Column, p99Column}},
	{"restart", "A restart after a kill", []column{medianColumn("Device flushes", restartFlushes)}},
	{"card3", "Three nodes, each on its own SD card model", cardTable},
	{"fast", "Small records on the fast disk", latencyTable},
	{"bulk", "Bulk throughput on the fast disk", []column{producedBytes, p99Column, cpuColumn, consumedBytes,
		medianColumn("CPU to consume, µs per record", consumeCPU), memoryColumn}},
	{"queues", "Working off a backlog of 100-byte records on the fast disk", []column{rateColumn, cpuColumn, memoryColumn}},
	{"lookups", "Repeated lookups by time on the fast disk", []column{
		medianColumn("Lookups/s", rate), medianColumn("CPU, µs per lookup", cpuPerRecord), memoryColumn}},
	{"memory", "Smallest cgroup in which p99 at most doubles", []column{
		{"MiB", func(_ *Row, c *Cell) string { return strconv.Itoa(c.CgroupMiB) }},
		{"p99, ms", func(_ *Row, c *Cell) string { return number(c.Samples[len(c.Samples)-1].P99) }},
		{"p99 without a limit, ms", func(_ *Row, c *Cell) string { return number(c.Samples[0].P99) }}}},
	{"idle", "Idle nodes", []column{{"CPU, ms/s", func(_ *Row, c *Cell) string { return spread(c.figures(cpu)) }}, memoryColumn}},
	{"release", "Comparison with the releases on the fast disk", latencyTable},
	{"zookeeper", "ZooKeeper writes", cardTable},
}

// Report returns all sections that have content, as Markdown with the markers that Update looks for.
func (f *File) Report() string {
	var b strings.Builder
	add := func(name, title string) {
		if text, _ := f.section(name); text != "" {
			fmt.Fprintf(&b, "## %s\n\n%s\n\n", title, marked(name, text))
		}
	}
	add("machine", "Machine and versions")
	for _, t := range tables {
		add(t.name, t.title)
	}
	add("limits", "Limits")
	add("goals", "Goals")
	return b.String()
}

var markedSection = regexp.MustCompile(`(?s)<!-- results: ([\w-]+) -->.*?<!-- end of results -->`)

func marked(name, text string) string {
	return fmt.Sprintf("<!-- results: %s -->\n%s<!-- end of results -->", name, text)
}

// Update replaces each marked section of a Markdown page with this run's figures. It fails if the
// run has no figures for a section, because the page would then mix two runs.
func (f *File) Update(page string) (updated string, err error) {
	if !markedSection.MatchString(page) {
		return "", fmt.Errorf("the page has no section to fill: add lines such as %q", marked("card", ""))
	}
	updated = markedSection.ReplaceAllStringFunc(page, func(old string) string {
		name := markedSection.FindStringSubmatch(old)[1]
		text, known := f.section(name)
		if !known {
			err = fmt.Errorf("the page has the unknown section %q: the report of a run shows the valid names", name)
		} else if text == "" {
			err = fmt.Errorf("the run has no rows for the section %q: run the whole benchmark", name)
		}
		return marked(name, text)
	})
	return updated, err
}

func (f *File) section(name string) (text string, known bool) {
	switch name {
	case "machine":
		return f.machine(), true
	case "limits":
		return verdicts(f.Checks()), true
	case "goals":
		return verdicts(f.Goals()), true
	}
	for _, t := range tables {
		if t.name == name {
			return f.table(name, t.columns), true
		}
	}
	if o, ok := overviews[name]; ok {
		return o.table(f), true
	}
	return "", false
}

func (f *File) machine() string {
	var b strings.Builder
	fmt.Fprintf(&b, "- run: commit %s, on %s, for %.0f minutes\n", f.Commit, f.Started.Format("2 January 2006"), f.Seconds/60)
	if f.Short {
		b.WriteString("- **This was a short run. Its figures show only that the benchmark works.**\n")
	}
	for _, fact := range f.Machine {
		fmt.Fprintf(&b, "- %s\n", fact)
	}
	fmt.Fprintf(&b, "- CPU time taken by the hypervisor: %.1f %%\n", f.Stolen)
	for _, name := range slices.Sorted(maps.Keys(f.Versions)) {
		fmt.Fprintf(&b, "- %s: %s\n", name, f.Versions[name])
	}
	return b.String()
}

func verdicts(checks []Check) string {
	var lines [][]string
	for _, c := range checks {
		if !c.Measured {
			continue
		}
		value, limit, verdict := number(c.Value), "at most ", "met"
		if value == number(c.Limit) && c.Value != c.Limit { // rounding must not hide the difference
			value = strconv.FormatFloat(c.Value, 'f', 4, 64)
		}
		if c.Note != "" {
			value += " (" + c.Note + ")"
		}
		if c.AtLeast {
			limit = "at least "
		}
		if !c.Met() {
			verdict = "**MISSED**"
		}
		lines = append(lines, []string{c.Name, value, limit + number(c.Limit), verdict})
	}
	return markdownTable([]string{"Figure", "Result", "Limit", "Verdict"}, lines)
}

// jitBusy is the CPU time of a JVM's compiler, in ms per second, above which the JVM was not warm.
const jitBusy = 200

// jitNote returns a remark for the figures of a JVM that was not warm, or "".
func (c *Cell) jitNote() string {
	if c.figures(func(s Sample) float64 { return s.JIT }).Median() > jitBusy {
		return " (JIT still compiling)"
	}
	return ""
}

func (f *File) table(name string, columns []column) string {
	headings := []string{"Load", "System", "Nodes", "Flushed before the acknowledgement"}
	for _, c := range columns {
		headings = append(headings, c.heading)
	}
	var lines [][]string
	for _, r := range f.Rows {
		if r.Table != name {
			continue
		}
		title := r.Title // only on the row's first line
		for _, c := range r.Cells {
			system := c.System + c.jitNote()
			line := []string{title, system, strconv.Itoa(c.Nodes), map[bool]string{true: "yes", false: "no"}[c.Durable]}
			for _, column := range columns {
				if c.measured() {
					line = append(line, column.text(r, c))
				} else {
					line = append(line, "failed")
				}
			}
			lines, title = append(lines, line), ""
		}
	}
	return markdownTable(headings, lines)
}

func markdownTable(headings []string, lines [][]string) string {
	if len(lines) == 0 {
		return ""
	}
	text := "| " + strings.Join(headings, " | ") + " |\n" + strings.Repeat("|---", len(headings)) + "|\n"
	for _, line := range lines {
		text += "| " + strings.Join(line, " | ") + " |\n"
	}
	return text
}

func medianColumn(heading string, of figure) column {
	return column{heading, func(_ *Row, c *Cell) string { return number(c.figures(of).Median()) }}
}

func memoryText(_ *Row, c *Cell) string {
	text := number(c.figures(memory).Median())
	if part := c.figures(anonymous).Median(); part > 0 {
		text += " (" + number(part) + " anonymous)"
	}
	return text
}

// latencyColumn marks the latencies of a system that fell behind as lower bounds.
func latencyColumn(heading string, of figure) column {
	return column{heading, func(_ *Row, c *Cell) string {
		if c.behind() {
			return "over " + number(c.figures(of).Median())
		}
		return spread(c.figures(of))
	}}
}

// confirmedColumn shows a figure of the trial that confirmed a sustained rate.
func confirmedColumn(heading string, of figure) column {
	return column{heading, func(_ *Row, c *Cell) string {
		if c.Sustained == 0 {
			return number(0)
		}
		return number(of(c.Samples[len(c.Samples)-1]))
	}}
}

func megabytesColumn(heading string, recordsPerSecond figure) column {
	return column{heading, func(r *Row, c *Cell) string { return spread(c.figures(r.megabytes(recordsPerSecond))) }}
}

// megabytes converts a rate of the row's records to MB/s.
func (r *Row) megabytes(recordsPerSecond figure) figure {
	return func(s Sample) float64 { return recordsPerSecond(s) * float64(r.RecordBytes) / 1e6 }
}

// spread formats the median, and the range if the trials differ.
func spread(f measure.Figures) string {
	low, high := number(f.Min()), number(f.Max())
	if low == high {
		return low
	}
	return fmt.Sprintf("%s (%s–%s)", number(f.Median()), low, high)
}

// number formats three significant digits with thousands separators. Zero means "no figure".
func number(v float64) string {
	if v == 0 || math.IsNaN(v) || math.IsInf(v, 0) {
		return "–"
	}
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'e', 2, 64), 64)
	text := strconv.FormatFloat(v, 'f', -1, 64)
	for i := len(text) - 3; v >= 1000 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
