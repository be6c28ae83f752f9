//go:build transforms

package transforms

import (
	"bytes"
	"encoding/csv"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/test/harness"
)

var nabFolder = flag.String("transforms.nab", "", "a copy of github.com/numenta/NAB, with data/ and labels/")

// nabSeries is a series of the Numenta Anomaly Benchmark.
type nabSeries struct {
	values  []float64
	windows [][2]int // the first and last index of each labelled anomaly
}

func readNAB(t *testing.T) map[string]*nabSeries {
	all := map[string]*nabSeries{}
	for name, windows := range decodeFile[map[string][][2]string](t, filepath.Join(*nabFolder, "labels", "combined_windows.json")) {
		text, err := os.ReadFile(filepath.Join(*nabFolder, "data", name))
		harness.Must(t, err)
		rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
		harness.Must(t, err)
		s, times := &nabSeries{}, []string{}
		for _, row := range rows[1:] {
			value, err := strconv.ParseFloat(row[1], 64)
			harness.Must(t, err)
			s.values, times = append(s.values, value), append(times, row[0]+".000000")
		}
		for _, w := range windows {
			first, last := slices.Index(times, w[0]), slices.Index(times, w[1])
			if first < 0 || last < 0 {
				t.Fatalf("%s has no window %v", name, w)
			}
			s.windows = append(s.windows, [2]int{first, last})
		}
		all[name] = s
	}
	return all
}

type nabResult struct {
	score                 float64
	windows, found, wrong int
}

// scoreNAB scores alarms, given as indexes, by NAB's standard profile. The first alarm in a window earns
// up to 1, a missed window costs 1, and a false alarm costs up to 0.11, less just after a window. The
// score is 0 without alarms, and 100 for a perfect detector.
func scoreNAB(all map[string]*nabSeries, alarms map[string][]int) (r nabResult) {
	weight := func(position float64) float64 { // -1 at a window's start, and 0 at its end
		if position > 3 {
			return -1
		}
		return 2/(1+math.Exp(5*position)) - 1
	}
	sum := 0.0
	for name, s := range all {
		found := map[int]bool{}
		for _, i := range alarms[name] {
			if i < min(len(s.values)*15/100, 750) { // the probationary period
				continue
			}
			started := 0
			for started < len(s.windows) && s.windows[started][0] <= i {
				started++
			}
			if started == 0 {
				sum, r.wrong = sum-0.11, r.wrong+1
				continue
			}
			switch first, last := s.windows[started-1][0], s.windows[started-1][1]; {
			case i > last:
				sum, r.wrong = sum+0.11*weight(float64(i-last)/float64(last-first)), r.wrong+1
			case !found[started]:
				found[started] = true
				sum += 1 + weight(-float64(last-i+1)/float64(last-first+1))/weight(-1)
			}
		}
		r.windows, r.found = r.windows+len(s.windows), r.found+len(found)
	}
	r.score = 100 * sum / float64(2*r.windows)
	return r
}

// windowedGaussian is one of NAB's own detectors, at its published threshold of 1. It compares each
// value with a window of 6,400 that moves in steps of 100.
func windowedGaussian(values []float64) (alarms []int) {
	var mean, deviation float64
	for i, v := range values {
		if i > 0 && (i <= 6400 || i%100 == 0) {
			window, sum, squares := values[max(i-6400, 0):i], 0.0, 0.0
			for _, w := range window {
				sum += w
			}
			mean = sum / float64(len(window))
			for _, w := range window {
				squares += (w - mean) * (w - mean)
			}
			if deviation = math.Sqrt(squares / float64(len(window))); deviation == 0 {
				deviation = 1e-6
			}
		}
		// NAB's result files have 12 digits, so a tail probability below this gives the score 1.
		if i > 0 && math.Erfc(math.Abs(v-mean)/deviation/math.Sqrt2)/2 < 5e-13 {
			alarms = append(alarms, i)
		}
	}
	return alarms
}

func TestNAB(t *testing.T) {
	if *nabFolder == "" {
		t.Skip("NAB's data is not part of the project: give its folder with -transforms.nab")
	}
	all, reference := readNAB(t), map[string][]int{}
	for name, s := range all {
		reference[name] = windowedGaussian(s.values)
	}
	const published = 39.649523 // results/final_results.json
	if r := scoreNAB(all, reference); math.Abs(r.score-published) > 1e-3 || len(all) != 58 {
		t.Fatalf("the scorer gives NAB's windowed Gaussian %+v on %d series; NAB has published %v on 58", r, len(all), published)
	}

	n, points := startNode(t), 0
	n.createTopic("in", 4)
	for name, s := range all {
		var records []*kgo.Record
		for i, v := range s.values {
			records = append(records, &kgo.Record{Topic: "in", Key: []byte(name), Value: fmt.Appendf(nil, `{"i":%d,"value":%v}`, i, v)})
		}
		n.produce(records...)
		points += len(records)
	}
	s, records := n.transformed("alarms", "in", "[[step]]\ntype = 'anomaly'\nfield = 'value'\n[[step]]\ntype = 'jq'\nexpr = 'select(.anomaly)'")
	alarms := map[string][]int{}
	for _, r := range records {
		alarms[string(r.Key)] = append(alarms[string(r.Key)], decode[struct{ I int }](t, string(r.Value)).I)
	}
	r := scoreNAB(all, alarms)
	t.Logf("%d points: score %.1f; %d of %d windows found, %d false alarms", points, r.score, r.found, r.windows, r.wrong)
	if r.score < 60 || s.Progress.Read != int64(points) || s.Progress.Errors != 0 {
		t.Errorf("want a score of at least 60 on all points; the progress is %+v", s.Progress)
	}
}
