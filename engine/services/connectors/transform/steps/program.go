package steps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"cairn/engine/format/recordfmt"
)

const programTitle = "step 1 (jq): "

// program runs one jq step for the command line, where the user's own limits apply and an interrupt
// ends a runaway expression.
type program struct {
	pipeline *Pipeline
	shortcut *Shortcut
}

// CompileProgram compiles a jq expression that runs in the calling process.
func CompileProgram(expr string) (recordfmt.Program, error) {
	d, err := Parse(JQ(expr))
	if err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), programTitle+"expr "))
	}
	p, err := New(d, Env{})
	if err != nil {
		return nil, err
	}
	p.env.Group.Survey.Restore([]byte(SearchSurvey))
	return program{p, shortcutFor(p.env.Group.Survey)}, nil
}

func (p program) Run(ctx context.Context, r recordfmt.Record) (results [][]byte, _ error) {
	if match, sure := p.shortcut.Decide(r.Key, r.Value); match {
		return [][]byte{matched}, ctx.Err()
	} else if sure {
		return nil, ctx.Err()
	}
	in := Record{Key: r.Key, Value: r.Value, Time: *r.Timestamp, Offset: *r.Offset}
	for _, h := range r.Headers {
		in.Headers = append(in.Headers, Header(h))
	}
	p.pipeline.env.Topic, p.pipeline.env.Partition = r.Topic, *r.Partition // a jq step has no state
	out, err := p.pipeline.Process(ctx, []Record{in})
	if err != nil {
		return nil, err
	} else if len(out.DeadLetters) > 0 {
		return nil, errors.New(strings.TrimPrefix(out.DeadLetters[0].Reason, programTitle))
	}
	for _, result := range out.Records {
		// A value that passes unchanged keeps its layout, but each result must be one line.
		if line := new(bytes.Buffer); bytes.ContainsAny(result.Value, "\r\n") && json.Compact(line, result.Value) == nil {
			result.Value = line.Bytes()
		}
		results = append(results, result.Value)
	}
	return results, nil
}

func (p program) Warnings() (warnings []string) {
	survey := p.pipeline.env.Group.Survey
	for _, m := range survey.Missing(1) {
		warnings = append(warnings, "no record has the field "+m.Field)
	}
	for _, m := range Mismatches(survey.Save()) {
		m.Step = "the expression"
		warnings = append(warnings, m.String())
	}
	return warnings
}
