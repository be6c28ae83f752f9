package results

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// checksMax limits the flaky and skipped checks that a report names for one suite.
const checksMax = 10

// Suites report their checks in the format of go test.
var (
	skippedCheck = regexp.MustCompile(`--- SKIP: .*`)
	flakyCheck   = regexp.MustCompile(`--- FLAKY: .*`)
)

// Report returns one line for each suite, and whether all have passed. Excerpts of the failures come
// last, so that a truncated log still has them.
func (r *Run) Report() (text string, ok bool) {
	var rows, failures strings.Builder
	passed, flaky := 0, 0
	for _, s := range r.Suites {
		last := r.Last(s.Name)
		result, checks := r.Result(s.Name)
		fmt.Fprintf(&rows, "%s  %-13s %5.0f s %5.0f CPU s  %s\n", r.Label, s.Name, last.Wall.Seconds(), last.CPU.Seconds(), result)
		for _, check := range checks[:min(len(checks), checksMax)] {
			fmt.Fprintf(&rows, "    %s\n", strings.TrimPrefix(check, "---"))
		}
		for i, attempt := range r.Attempts[s.Name] {
			switch attempt.Outcome {
			case Passed:
				passed++
				flaky += min(i, 1)
			case Failed, TimedOut:
				fmt.Fprintf(&failures, "=== failures of %s, from %s\n%s\n", s.Name, r.Log(s.Name, i), excerpt(r.output(s.Name, i)))
			}
		}
	}
	total := fmt.Sprintf("%d of %d suites passed in %.0f s, %d flaky; the logs are in %s\n", passed, len(r.Suites), r.Elapsed.Seconds(), flaky, r.Dir)
	return rows.String() + failures.String() + total, passed == len(r.Suites)
}

// Result describes a suite's latest attempt, and returns the checks that it has reported as flaky or
// skipped.
func (r *Run) Result(suite string) (result string, checks []string) {
	count, outcome := len(r.Attempts[suite]), r.Last(suite).Outcome
	if count == 0 {
		return "PENDING", nil
	}
	result = string(outcome)
	if outcome == Passed && count > 1 {
		result = fmt.Sprint("FLAKY: passed in attempt ", count)
	}
	output := r.output(suite, count-1)
	flaky, skipped := flakyCheck.FindAllString(output, -1), skippedCheck.FindAllString(output, -1)
	if len(flaky) > 0 {
		result += fmt.Sprintf(", %d flaky", len(flaky))
	}
	if len(skipped) > 0 {
		result += fmt.Sprintf(", %d skipped", len(skipped))
	}
	return result, append(flaky, skipped...)
}

func (r *Run) output(suite string, attempt int) string {
	text, err := os.ReadFile(r.Log(suite, attempt))
	if err != nil {
		return err.Error()
	}
	return strings.TrimRight(string(text), "\n")
}
