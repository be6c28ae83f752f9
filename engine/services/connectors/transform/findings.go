package transform

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/steps"
)

// The codes of incidents.
const (
	// A window step with `late = "drop"` dropped records whose window was already closed. Raise its
	// `grace`, or remove that setting to keep them as dead letters. Grade: bad.
	codeLate task.Code = "transform-late-records"
	// A step had more keys than its `max_keys`, so it wrote windows early or forgot a key's
	// history. Grade: bad.
	codeEvicted task.Code = "transform-state-evicted"
	// A node that is not upgraded yet discarded open windows, because their step was changed or the
	// input is another topic now. Grade: bad.
	codeDiscarded task.Code = "transform-state-discarded"
	// A key's clock returned to a window that was already written, so the output has that window
	// twice. Grade: bad.
	codeReopened task.Code = "transform-window-reopened"
	// A key has records in several partitions, and its state could not follow it. Its windows may
	// be written in parts. Grade: bad.
	codeSplit task.Code = "transform-key-split"
	// An output with `cairn.durability=replicated` has lost committed results, probably in a power
	// cut. Grade: bad.
	codeOutputLost task.Code = "transform-output-lost"
)

// The codes of conditions.
const (
	// No record has had a field that a step reads. Its name is probably misspelled. It is bad if
	// the step needs the field. Grade: note or bad.
	codeFieldMissing task.Code = "transform-field-missing"
	// An `encode` step has rounded a number that has more digits than its `float` or `double`. Use
	// a wider type, or round the number in an earlier step. Grade: note.
	codeRounded task.Code = "transform-number-rounded"
	// A `sparkplug` step lacks the birth of an edge node or device, or a metric in that birth, or a
	// gap in `seq` may hide a later birth. The data becomes dead letters. Make the edge node publish
	// its births again. Grade: bad.
	codeBirthUnknown task.Code = "transform-birth-unknown"
	// The transform's input does not exist, or cannot be read at the moment. It is bad after an
	// hour. Grade: note or bad.
	codeInputUnavailable task.Code = "transform-input-unavailable"
	// A commit is waiting for the brokers. An output may lack replicas or disk space. It is bad
	// after an hour. Grade: note or bad.
	codeCommitSlow task.Code = "transform-commit-slow"
	// The transform is more than 100,000 records behind its input. Grade: note.
	codeLag task.Code = "transform-lag"
	// The transform is waiting for its inference server. It loses no record meanwhile. Grade: bad.
	codeInferenceUnavailable task.Code = "inference-unavailable"
	// A step after a window has exceeded a limit, so the windows of idle keys stay open. Correct
	// the step. Grade: bad.
	codeIdleBroken task.Code = "transform-idle-windows-stuck"
	// The state approaches the size at which the transform cannot start. Lower `max_keys`.
	// Grade: bad.
	codeStateLarge task.Code = "transform-state-large"
	// The transform's child process has ended in the last minute, and was replaced. Grade: note.
	codeCrash task.Code = "transform-child-restarted"
	// The transform's child process crashes again and again, because of its steps or for lack of
	// memory. Grade: bad.
	codeCrashLoop task.Code = "transform-child-crash-loop"
)

// missingRecordsMin is the number of records without a field from which a running transform reports it.
const missingRecordsMin = 20

// settle accounts for the inputs of the transaction that has just been committed.
func (s *session) settle() {
	in := s.counts.Inputs
	// The other dead letters are results, of records that the steps have counted as delivered.
	dead := s.totals.Errors - s.saved.Errors
	s.env.Settle(task.Outcome{
		Inputs: s.totals.Read - s.saved.Read, Delivered: max(in.Delivered-(dead-in.DeadLettered), 0),
		Filtered: in.Filtered, DeadLettered: dead, Dropped: in.Dropped,
	})
	s.counts = steps.Counts{Harm: s.counts.Harm}
	s.reportHarm()
}

// reportHarm reports the totals, which must be committed.
func (s *session) reportHarm() {
	for _, i := range incidentsOf(s.counts.Harm) {
		s.env.Incident(i)
	}
	s.env.Incident(task.Incident{
		Code: codeOutputLost, Effect: task.Gap, Records: s.tails.Lost, Total: true,
		Text: "an output with cairn.durability=replicated has lost committed results, probably in a power cut; set cairn.durability=flushed on it",
	})
}

// incidentsOf returns an incident for each total, including those that are 0.
func incidentsOf(h steps.Harm) []task.Incident {
	total := func(code task.Code, effect task.Effect, records int64, text string) task.Incident {
		return task.Incident{Code: code, Effect: effect, Records: records, Text: text, Total: true}
	}
	return []task.Incident{
		total(codeLate, task.Dropped, h.Late,
			"they were late, because their window was already closed; send records oldest first, raise its grace, or remove late = \"drop\""),
		total(codeEvicted, task.Altered, h.Evicted,
			"a step has evicted keys, which closes their windows early and restarts their anomaly detection; raise max_keys"),
		total(codeDiscarded, task.Dropped, h.Discarded,
			"open windows were discarded, because their step has changed or the input is another topic now"),
		total(codeReopened, task.Altered, h.Reopened,
			"a key's time has returned to a window that was already written, so the output has it in parts; "+
				"a device's clock was wrong, or added partitions have reordered its records"),
		total(codeSplit, task.Altered, h.Split,
			"a key has records in several partitions, for example because partitions were added, so its windows may be written in parts"),
	}
}

func findingsOf(missing []steps.Missing) (list []task.Finding) {
	for _, m := range missing {
		list = append(list, task.Finding{
			Code: codeFieldMissing, Subject: "step/" + stepNumber(m.Step) + "/field/" + m.Field, Bad: m.Required,
			Text: fmt.Sprintf("%s has never found the field %q, which is missing or null in every record; check its spelling and case", m.Step, m.Field),
		})
	}
	return list
}

func roundingFindings(titles []string) (list []task.Finding) {
	for _, title := range titles {
		list = append(list, task.Finding{
			Code: codeRounded, Subject: "step/" + stepNumber(title),
			Text: title + " rounds numbers that have more digits than their floating-point type, which is about 7 for a float; " +
				"use a wider type, or round them in an earlier step",
		})
	}
	return list
}

func birthFindings(senders int) []task.Finding {
	if senders == 0 {
		return nil
	}
	return []task.Finding{{
		Code: codeBirthUnknown, Bad: true,
		Text: "data of " + plural.Count(senders, "Sparkplug B sender") + " becomes dead letters, because the birth is unknown, lacks a metric, " +
			"or may be outdated after a gap in seq; restart the edge node or send it Node Control/Rebirth, " +
			`or set gaps = "ignore" in the step if the input has only some of the edge node's topics`,
	}}
}

// stepNumber takes a title such as "step 1 (jq)".
func stepNumber(title string) string {
	number, _, _ := strings.Cut(strings.TrimPrefix(title, "step "), " ")
	return number
}

func crashFindings(c *child.Crashes, now time.Duration) []task.Finding {
	switch recent, looping := c.State(now); {
	case looping:
		return []task.Finding{{
			Code: codeCrashLoop, Bad: true,
			Text: "its child process keeps crashing: " + c.Reason + "; correct the steps, lower max_keys, or provide more memory",
		}}
	case recent:
		return []task.Finding{{Code: codeCrash, Text: "its child process was restarted in the last minute: " + c.Reason}}
	}
	return nil
}

// warningsOf returns the findings that a transform would have after the records of a preview.
func warningsOf(h steps.Harm, missing []steps.Missing) (list []task.Finding) {
	for _, i := range incidentsOf(h) {
		if i.Records > 0 {
			text := fmt.Sprintf("%d of the records would be %s: %s", i.Records, i.Effect, i.Text)
			list = append(list, task.Finding{Code: i.Code, Bad: true, Effect: i.Effect, Records: i.Records, Text: text})
		}
	}
	return slices.Concat(list, findingsOf(missing))
}
