package transform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/base/limits"
	"cairn/engine/format/selection"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/inference"
	"cairn/engine/services/connectors/transform/steps"
)

// FilterError reports a search's jq expression that is invalid, or has exceeded a limit.
type FilterError string

func (e FilterError) Error() string { return string(e) }

// Predicate returns the condition that a jq expression gives a result other than false and null. Each
// use runs it in a child, which is admitted like that of a preview. A fault of the expression is a
// FilterError.
func (n *Node) Predicate(c *Caller, topic, expr string) records.Predicate {
	return func(ctx context.Context, f func(records.Test) error) (warnings *records.Warnings, err error) {
		err = n.withHelper(ctx, c, func(p *child.Process) error {
			for _, text := range []string{expr, selection.Condition(expr)} {
				if err := p.Define(steps.JQ(text), topic); err != nil {
					return filterError(err)
				}
			}
			if err := p.ResumeSurvey([]byte(steps.SearchSurvey)); err != nil {
				return filterError(err)
			}
			s := search{process: p}
			err := f(s.test)
			if err == nil {
				warnings, err = s.warnings()
			}
			return err
		})
		return warnings, err
	}
}

// search is one use of a Predicate.
type search struct {
	process    *child.Process
	evaluated  bool // the expression has run to its end on a value
	conversion string
}

func (s *search) test(list []records.Record) ([]records.Verdict, error) {
	results, err := s.testRecords(list)
	for i, v := range results {
		s.evaluated = s.evaluated || v.Failure == "" && list[i].Value != nil
	}
	return results, err
}

func (s *search) warnings() (w *records.Warnings, _ error) {
	summary, err := s.process.Summarize(1)
	if err != nil || !s.evaluated && len(summary.Missing) == 0 {
		return nil, filterError(err)
	}
	w = &records.Warnings{Conversion: s.conversion}
	for _, m := range summary.Missing {
		w.MissingFields = append(w.MissingFields, m.Field)
	}
	for _, m := range steps.Mismatches(summary.Survey) {
		m.Step = "the filter"
		w.Comparisons = append(w.Comparisons, m.String())
	}
	return w, nil
}

func (s *search) testRecords(list []records.Record) ([]records.Verdict, error) {
	p, v := s.process, verdicts{s, list, make([]records.Verdict, len(list))}
	for i := range list {
		if r := &list[i]; max(r.Size, len(r.Key)+len(r.Value)) > limits.RecordBytesMax {
			v.results[i].Failure = fmt.Sprintf("the record has %d bytes, and a filter takes at most %d", max(r.Size, len(r.Key)+len(r.Value)), limits.RecordBytesMax)
		} else {
			p.Add(new(recordOf(r, nil)))
		}
	}
	_, err := p.Process(list[0].Partition, v)
	if crash, ok := errors.AsType[*child.Crash](err); ok && crash.Located {
		err = fmt.Errorf("%w on offset %d of partition %d", err, crash.Offset, list[0].Partition)
	}
	return v.results, filterError(err)
}

func filterError(err error) error {
	if isFault(err) {
		return FilterError(withoutStep(err.Error()))
	}
	return err
}

// withoutStep rewords a message about the only step, which the user of a search has not written.
func withoutStep(message string) string {
	message = strings.TrimPrefix(message, "step 1 (jq): ")
	for _, subject := range []string{"expr ", "the steps "} {
		if rest, ok := strings.CutPrefix(message, subject); ok {
			return "the filter " + rest
		}
	}
	return message
}

// verdicts is the child.Handler of a search. Only a record that matches has an output.
type verdicts struct {
	search  *search
	inputs  []records.Record
	results []records.Verdict
}

func (v verdicts) set(offset int64, verdict records.Verdict) error {
	i, found := slices.BinarySearchFunc(v.inputs, offset, func(r records.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	if !found {
		return fmt.Errorf("the child process has returned offset %d, which it was not given", offset)
	}
	v.results[i] = verdict
	return nil
}

// Output implements child.Handler.
func (v verdicts) Output(r steps.Record) error {
	if string(r.Value) == selection.Converted {
		v.search.conversion = selection.ConversionNote
	}
	return v.set(r.Offset, records.Verdict{Match: true})
}

// DeadLetter implements child.Handler.
func (v verdicts) DeadLetter(d steps.DeadLetter) error {
	return v.set(d.Record.Offset, records.Verdict{Failure: cmp.Or(strings.TrimPrefix(d.Reason, "step 1 (jq): "), "the filter has raised an error")})
}

// Infer implements child.Handler.
func (verdicts) Infer(steps.Call) ([]byte, error) { return nil, inference.ErrUnknownServer }
