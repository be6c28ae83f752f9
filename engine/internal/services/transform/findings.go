package transform

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/internal/plural"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform/steps"
)

// The codes of incidents.
const (
	// A window step dropped records whose window was already closed. Raise its `grace`, or keep such
	// records with `late_topic`.
	codeLate task.Code = "transform-late-records"
	// A step had more keys than its `max_keys`, so it wrote windows early or forgot a key's history.
	codeEvicted task.Code = "transform-state-evicted"
	// Open windows were discarded, because their step was changed or the input is another topic now.
	codeDiscarded task.Code = "transform-state-discarded"
	// A key's clock returned to a window that was already written, so the output has that window twice.
	codeReopened task.Code = "transform-window-reopened"
	// A key has records in several partitions, and its state could not follow it. Its windows may be
	// written in parts.
	codeSplit task.Code = "transform-key-split"
)

// The codes of conditions.
const (
	// No record has had a field that a step reads. Its name is probably misspelled.
	codeFieldMissing task.Code = "transform-field-missing"
)

// missingRecordsMin is the number of records without a field from which a running transform reports it.
const missingRecordsMin = 20

// incidentsOf returns an incident for each total, including those that are 0.
func incidentsOf(h steps.Harm) []task.Incident {
	total := func(code task.Code, effect task.Effect, records int64, text string) task.Incident {
		return task.Incident{Code: code, Effect: effect, Records: records, Text: text, Total: true}
	}
	return []task.Incident{
		total(codeLate, task.Dropped, h.Late,
			"a window step takes no late records; send records oldest first, raise its grace, or keep them with late_topic"),
		total(codeEvicted, task.Altered, h.Evicted,
			"a step has evicted keys, which closes their windows early and restarts their anomaly detection; raise max_keys"),
		total(codeDiscarded, task.Dropped, h.Discarded,
			"open windows were discarded, because their step has changed or the input is another topic now"),
		total(codeReopened, task.Altered, h.Reopened,
			"a key's time has returned to a window that was already written, so the output has it in parts; check the devices' clocks"),
		total(codeSplit, task.Altered, h.Split,
			"a key has records in several partitions, for example because partitions were added, so its windows may be written in parts"),
	}
}

func findingsOf(missing []steps.Missing) (list []task.Finding) {
	for _, m := range missing {
		step, _, _ := strings.Cut(strings.TrimPrefix(m.Step, "step "), " ")
		list = append(list, task.Finding{
			Code: codeFieldMissing, Subject: "step/" + step + "/field/" + m.Field, Bad: m.Required,
			Text: fmt.Sprintf("%s has never found the field %q, which is missing or null in every record; check its spelling and case", m.Step, m.Field),
		})
	}
	return list
}

// warningsOf returns the findings that a transform would have after the records of a preview.
func warningsOf(h steps.Harm, missing []steps.Missing) (list []task.Finding) {
	for _, i := range incidentsOf(h) {
		if i.Records > 0 {
			text := fmt.Sprintf("%s would be %s: %s", plural.Count(int(i.Records), "record"), i.Effect, i.Text)
			list = append(list, task.Finding{Code: i.Code, Bad: true, Effect: i.Effect, Records: i.Records, Text: text})
		}
	}
	return slices.Concat(list, findingsOf(missing))
}
