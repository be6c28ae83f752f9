package transform

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/inference"
	"cairn/engine/services/connectors/transform/steps"
)

// previewInferenceBatch is the size of a preview's batches if they go to a server. Otherwise each
// record is a batch, so that a crash names its record.
const previewInferenceBatch = 64

// A jq step has tested a string and a number for equality, and they are never equal. Convert the
// string with `tonumber`. Only a preview reports this. Grade: note.
const codeTypeMismatch task.Code = "transform-string-compared-with-number"

// A window step has `time` and `time_zone`, but keeps the windows in UTC with which an earlier
// release has stored it. Add `day_start` to make them follow the zone. Only a preview reports this.
// Grade: note.
const codeZoneIgnored task.Code = "transform-windows-in-utc"

// errFull ends a preview whose output has reached a limit.
var errFull = errors.New("the preview is full")

// Sample is a record that a preview reads or produces.
type Sample struct {
	steps.Record
	// Partition is that of the input.
	Partition int32
	// Reason is set for a dead letter.
	Reason string
}

// Preview is what a transform would produce.
type Preview struct {
	Read            int
	Counts          steps.Counts
	Records, Errors []Sample
	// Warnings are the findings that a transform would have after these records, the comparisons
	// of a string with a number, and the windows that do not follow their step's zone.
	Warnings []task.Finding
	// Truncated means that the preview has ended before the end of its input.
	Truncated bool
}

// Recent returns the newest committed records of a topic, oldest first, as the client may read them.
func Recent(ctx context.Context, client *kgo.Client, topic string, limit int) (list []Sample, err error) {
	t, err := records.Open(ctx, client, topic)
	if err == nil {
		err = t.CheckRead()
	}
	if err != nil {
		return nil, err
	}
	t.Committed = true
	rest, err := t.ResultRanges(ctx, records.Selection{}, nil)
	for size := 0; err == nil && len(list) < limit && size < limits.PreviewBytesMax && records.Count(rest) > 0; {
		var page records.Page
		err = records.NewReaders(1).Use(ctx, t, func(rd *records.Reader) (err error) {
			page, err = rd.Page(ctx, records.Query{Ranges: rest, Newest: true, Limit: min(limit-len(list), 1000), Budget: records.DefaultBudget})
			return err
		})
		for i := range page.Records {
			r := &page.Records[i]
			list, size = append(list, Sample{recordOf(r, nil), r.Partition, r.Unreadable}), size+r.Size
		}
		rest = page.Rest
	}
	slices.Reverse(list)
	return list, err
}

// Preview runs the steps of a transform's settings on the given records, with an empty state, and then
// closes all windows. It writes nothing. A fault of the steps is a *settings.SettingError.
// formerDefaults is the task.Env.FormerDefaults with which the transform would run.
func (n *Node) Preview(ctx context.Context, c *Caller, config settings.Config, formerDefaults bool, input []Sample) (*Preview, error) {
	s, err := SpecOf(config)
	if s.Outline == nil { // the topics do not matter
		return nil, err
	}
	partitions := map[int32]bool{}
	for i := range input {
		partitions[input[i].Partition] = true
	}
	if err := s.checkInput(len(partitions)); err != nil {
		return nil, err
	}
	v := &previewer{ctx: ctx, spec: &s, batchMax: 1}
	if len(s.Outline.URLs()) > 0 {
		if !c.Admin {
			return nil, denied(s.textSetting, "only admins can name an inference server")
		}
		if v.inference, err = inference.NewClient(&task.Env{Config: config, Clock: n.deps.Clock, Dial: n.deps.Dial}, s.Outline.URLs()); err != nil {
			return nil, err
		}
		defer v.inference.Transport.CloseIdleConnections()
		v.batchMax = previewInferenceBatch
	}
	open, end, err := n.owner(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	err = n.withHelper(ctx, c, func(p *child.Process) error {
		p.FormerDefaults = formerDefaults
		if err := n.prepare(ctx, p, &s, c, open); err != nil {
			return err
		}
		if err := p.ResumeSurvey([]byte(steps.PreviewSurvey)); err != nil {
			return err
		}
		return v.run(p, input)
	})
	if !formerDefaults {
		return &v.Preview, err
	}
	for i, text := range s.Outline.IgnoredZones(n.deps.Clock.Now().UnixMilli()) {
		v.Warnings = append(v.Warnings, task.Finding{Code: codeZoneIgnored, Subject: "window/" + strconv.Itoa(i+1), Text: text})
	}
	return &v.Preview, err
}

// previewer collects a preview.
type previewer struct {
	Preview
	ctx       context.Context
	spec      *Spec
	inference *inference.Client
	batchMax  int
	current   Sample // the first record of the call in progress
	bytes     int
}

func (v *previewer) run(p *child.Process, input []Sample) error {
	var summary child.Summary
	err := v.feed(p, input)
	if err == nil {
		summary, err = p.Summarize(1)
	}
	v.Warnings = slices.Concat(warningsOf(v.Counts.Harm, summary.Missing), roundingFindings(summary.Rounding), birthFindings(summary.Unborn),
		mismatchWarnings(steps.Mismatches(summary.Survey)))
	if crash, ok := errors.AsType[*child.Crash](err); ok {
		v.current.Reason = crash.Reason
		v.Errors, err = append(v.Errors, v.current), errFull
	}
	if v.Truncated = errors.Is(err, errFull); v.Truncated {
		return nil
	}
	return err
}

func mismatchWarnings(mismatches []steps.Mismatch) (list []task.Finding) {
	for i, m := range mismatches {
		list = append(list, task.Finding{Code: codeTypeMismatch, Subject: "comparison/" + strconv.Itoa(i+1), Text: m.String()})
	}
	return list
}

func (v *previewer) feed(p *child.Process, input []Sample) error {
	seen := map[int32]bool{}
	for len(input) > 0 {
		v.current = input[0]
		n := 0
		for ; n < min(len(input), v.batchMax) && input[n].Partition == v.current.Partition && input[n].Reason == ""; n++ {
			p.Add(&input[n].Record)
		}
		if n == 0 { // it is unreadable
			v.Errors, n = append(v.Errors, v.current), 1
		} else if _, err := v.count(p.Process(v.current.Partition, v)); err != nil {
			return err
		}
		seen[v.current.Partition], v.Read, input = true, v.Read+n, input[n:]
	}
	for _, partition := range slices.Sorted(maps.Keys(seen)) {
		v.current = Sample{Record: steps.Record{Offset: -1}, Partition: partition}
		for more := true; more; {
			var err error
			if more, err = v.count(p.Flush(partition, v)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *previewer) count(o child.Outcome, err error) (more bool, _ error) {
	v.Counts.Add(o.Counts)
	return o.More, err
}

func (v *previewer) collect(list *[]Sample, r steps.Record, reason string) error {
	v.bytes += len(r.Key) + len(r.Value) + len(reason)
	for _, h := range r.Headers {
		v.bytes += len(h.Key) + len(h.Value) + 32
	}
	if v.bytes > limits.PreviewBytesMax || len(v.Records)+len(v.Errors) >= limits.PreviewRecordsMax {
		return errFull
	}
	*list = append(*list, Sample{r, v.current.Partition, reason})
	return nil
}

// Output implements child.Handler.
func (v *previewer) Output(r steps.Record) error { return v.collect(&v.Records, r, "") }

// DeadLetter implements child.Handler.
func (v *previewer) DeadLetter(d steps.DeadLetter) error {
	return v.collect(&v.Errors, d.Record, d.Reason)
}

// Infer implements child.Handler.
func (v *previewer) Infer(call steps.Call) ([]byte, error) {
	if v.inference == nil {
		return nil, inference.ErrUnknownServer
	}
	body, err := v.inference.Post(v.ctx, call)
	if _, rejected := errors.AsType[*steps.Rejection](err); err != nil && !rejected {
		err = settings.Invalid(v.spec.textSetting, "the inference server has failed: %v", err)
	}
	return body, err
}
