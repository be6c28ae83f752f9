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
// use is admitted like a preview. It starts a child for the first record that a steps.Shortcut cannot
// decide. A fault of the expression is a FilterError.
func (n *Node) Predicate(c *Caller, topic, expr string) records.Predicate {
	return func(ctx context.Context, f func(records.Test) error) (*records.Warnings, error) {
		release, err := n.helpers.acquire(ctx, c)
		if err != nil {
			return nil, err
		}
		defer release()
		s := search{topic: topic, expr: expr, shortcut: steps.NewShortcut(expr), child: n.deps.Children.Lazy(ctx)}
		defer s.child.Close(nil) //nolint:errcheck // for a panic; it has been closed otherwise
		warnings, err := s.run(f)
		return warnings, busyIfShort(s.child.Close(err))
	}
}

// search is one use of a Predicate.
type search struct {
	topic, expr string
	shortcut    *steps.Shortcut // may be nil
	child       *child.Lazy
	process     *child.Process // nil until the child is needed
	results     []records.Verdict
	// decided and evaluated say whether the shortcut and the child have had a result for a value.
	decided, evaluated bool
	conversion         string
}

func (s *search) run(f func(records.Test) error) (*records.Warnings, error) {
	if s.shortcut == nil { // the expression may be invalid
		if err := s.start(); err != nil {
			return nil, err
		}
	}
	if err := f(s.test); err != nil {
		return nil, err
	}
	warnings, err := s.childWarnings()
	if s.decided {
		warnings = warnings.Merged(&records.Warnings{MissingFields: fieldsOf(s.shortcut.Missing())})
	}
	return warnings, err
}

// start starts the child, unless it runs.
func (s *search) start() (err error) {
	if s.process != nil {
		return nil
	}
	if s.process, err = s.child.Start(); err != nil {
		return err
	}
	for _, text := range []string{s.expr, selection.Condition(s.expr)} {
		if err := s.process.Define(steps.JQ(text), s.topic); err != nil {
			return filterError(err)
		}
	}
	return filterError(s.process.ResumeSurvey([]byte(steps.SearchSurvey)))
}

func (s *search) test(list []records.Record) ([]records.Verdict, error) {
	s.results = slices.Grow(s.results[:0], len(list))[:len(list)]
	var sent []int
	for i := range list {
		r := &list[i]
		match, sure := s.shortcut.Decide(r.Key, r.Value)
		s.results[i] = records.Verdict{Match: match}
		if size := max(r.Size, len(r.Key)+len(r.Value)); size > limits.RecordBytesMax {
			s.results[i] = records.Verdict{Failure: fmt.Sprintf("the record has %d bytes, and a filter takes at most %d", size, limits.RecordBytesMax)}
		} else if sure {
			s.decided = s.decided || r.Value != nil
		} else {
			sent = append(sent, i)
		}
	}
	if len(sent) == 0 {
		return s.results, nil
	}
	return s.results, s.testInChild(list, sent)
}

// testInChild sets the results of the records with the given indexes.
func (s *search) testInChild(list []records.Record, indexes []int) error {
	if err := s.start(); err != nil {
		return err
	}
	for _, i := range indexes {
		s.process.Add(new(recordOf(&list[i], nil)))
	}
	_, err := s.process.Process(list[0].Partition, verdicts{s, list, s.results})
	if crash, ok := errors.AsType[*child.Crash](err); ok && crash.Located {
		err = fmt.Errorf("%w on offset %d of partition %d", err, crash.Offset, list[0].Partition)
	}
	for _, i := range indexes {
		s.evaluated = s.evaluated || (s.results[i].Failure == "" && list[i].Value != nil)
	}
	return filterError(err)
}

func (s *search) childWarnings() (*records.Warnings, error) {
	if s.process == nil {
		return nil, nil
	}
	summary, err := s.process.Summarize(1)
	if err != nil || (!s.evaluated && len(summary.Missing) == 0) {
		return nil, filterError(err)
	}
	w := &records.Warnings{Conversion: s.conversion, MissingFields: fieldsOf(summary.Missing)}
	for _, m := range steps.Mismatches(summary.Survey) {
		m.Step = "the filter"
		w.Comparisons = append(w.Comparisons, m.String())
	}
	return w, nil
}

func fieldsOf(missing []steps.Missing) (fields []string) {
	for _, m := range missing {
		fields = append(fields, m.Field)
	}
	return fields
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
