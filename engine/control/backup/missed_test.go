package backup

import (
	"fmt"
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

func TestMissedRecords(t *testing.T) {
	const week, counted = 7 * 24 * time.Hour, "6 topic t"
	deadline := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		deletes                  bool
		age                      time.Duration
		bytes                    int64
		late                     bool
		wantOnSchedule, wantLate string
	}{
		"a repartition topic":                 {true, -1, -1, false, "", ""},
		"a repartition topic after an outage": {true, -1, -1, true, "", ""},
		"a compacted topic after an outage":   {false, time.Minute, 0, true, "", ""},
		"DeleteRecords":                       {true, week, -1, false, "", ""},
		"a short retention":                   {true, time.Minute, -1, false, counted, ""},
		"a small retention":                   {true, -1, 1000, false, counted, ""},
		"an outage":                           {true, week, -1, true, "", counted},
		"an outage with a small retention":    {true, -1, 1000, true, "", counted},
	} {
		topic, at := &catalog.Topic{Name: "t"}, deadline
		topic.Settings = &settings.Topic{Delete: c.deletes, Retention: c.age, RetentionBytes: c.bytes}
		if c.late {
			at = at.Add(time.Second)
		}
		var m missedRecords
		var onSchedule, late string
		o := IncrementOptions{Interval: time.Hour, Deadline: deadline, Missed: func(records int64, topics string) {
			late += fmt.Sprint(records, " ", topics)
		}}
		for _, offsets := range []int64{2, -5, 4} {
			m.add(topic, offsets, at, o)
		}
		m.report(o)
		m.report(o)
		if records, topics := m.onSchedule.describe(); records > 0 {
			onSchedule = fmt.Sprint(records, " ", topics)
		}
		if onSchedule != c.wantOnSchedule || late != c.wantLate {
			t.Errorf("%s: got %q on schedule, and %q late", name, onSchedule, late)
		}
	}
}
