//go:build summaries

package summaries

import (
	"encoding/csv"
	"maps"
	"os/exec"
	"strings"
	"testing"
	"time"

	"cairn/test/harness"
)

// pipeline computes the figures of the query hourly in one pass. It relies on each key's records
// being in order, and prints the key, the start, and the figures.
const pipeline = `kcat -C -e -q -b "$0" -t plant -f '["%k",%T,%s]\n' | jq -rn '
	reduce inputs as [$key, $time, {$temp}] ({};
		"\($key),\($time / 3600000 | floor * 3600)" as $row | .[$row] as $r |
		.[$row] = if $r then [$r[0] + 1, (if $temp < $r[1] then $temp else $r[1] end),
			(if $temp > $r[2] then $temp else $r[2] end), $r[3] + $temp, $r[4], $temp]
		else [1, $temp, $temp, $temp, $temp, $temp] end)
	| to_entries[] | (.key | split(",") | .[1] |= (tonumber | todate)) + (.value | .[:3] + [.[3] / .[0]] + .[3:]) | @csv'`

// BenchmarkAgainstKcatAndJq summarizes a million records on a node with 64 MiB. cairn's CPU time is
// that of the node and the command. The pipeline's leaves out the node.
func BenchmarkAgainstKcatAndJq(b *testing.B) {
	harness.Need(b, "kcat", "kcat")
	harness.Need(b, "jq", "jq")
	c := startSmall(b)
	node := c.Nodes[0]
	fill(b, c, 12, 1_000_000)
	var own, other time.Duration
	for b.Loop() {
		before := node.CPUTime()
		got, command := timed(b, node.Command(harness.Context(b), harness.Binary(b), hourly...))
		own += command + node.CPUTime() - before
		want, piped := timed(b, exec.Command("bash", "-o", "pipefail", "-c", pipeline, node.Kafka))
		other += piped
		// jq's sums and means have rounding errors.
		if len(want) != 12*24 || !maps.Equal(columns(got[1:], 2, 0, 4, 5, 6, 9, 10), columns(want, 0, 1, 2, 3, 4, 7, 8)) {
			b.Fatalf("cairn has %d rows such as %q, and jq %d such as %q", len(got)-1, got[1], len(want), want[0])
		}
	}
	b.ReportMetric(own.Seconds()/float64(b.N), "cairn-cpu-s")
	b.ReportMetric(other.Seconds()/float64(b.N), "kcat-jq-cpu-s")
	b.ReportMetric(own.Seconds()/other.Seconds(), "ratio")
	if 5*own > other {
		b.Errorf("cairn has used %v of CPU time, which is more than a fifth of the %v of kcat and jq", own, other)
	}
}

// timed returns the CSV rows that a program prints, and its CPU time with that of its children.
func timed(b *testing.B, cmd *exec.Cmd) ([][]string, time.Duration) {
	out, err := harness.Run(cmd, "")
	harness.Must(b, err)
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	harness.Must(b, err)
	return rows, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

// columns returns the set of rows, reduced to some columns.
func columns(rows [][]string, indexes ...int) map[string]bool {
	set := map[string]bool{}
	for _, row := range rows {
		var cells []string
		for _, i := range indexes {
			cells = append(cells, row[i])
		}
		set[strings.Join(cells, ",")] = true
	}
	return set
}
