package delivery

import (
	"math"
	"testing"

	"cairn/engine/kafka/batch"
)

func TestVerdicts(t *testing.T) {
	const all = QueryEnd | QueryProducer | QueryLog | QueryTimestamp
	shared := Plan{Producer: Producer{ID: 7}, Sequence: 20, Count: 10, End: 100}
	alone, wrapping, plain := shared, shared, shared
	alone.Exclusive, wrapping.Sequence, plain.Producer.ID = true, math.MaxInt32-3, -1
	for name, c := range map[string]struct {
		evidence Evidence
		want     verdict
	}{
		"the end has not moved":             {Evidence{Plan: &shared, End: 100}, missing},
		"the end has moved too little":      {Evidence{Plan: &shared, End: 109}, missing},
		"the previous batch is the last":    {Evidence{Plan: &shared, End: 200, Known: true, LastSequence: 19}, missing},
		"the batch is the last":             {Evidence{Plan: &shared, End: 200, Known: true, LastSequence: 29}, remembered},
		"the sequence has wrapped":          {Evidence{Plan: &wrapping, End: 200, Known: true, LastSequence: 5}, remembered},
		"a clone has gone on":               {Evidence{Plan: &shared, End: 200, Known: true, LastSequence: 30}, overtaken},
		"the log has it":                    {Evidence{Plan: &shared, End: 200, Log: Present}, arrived},
		"the log lacks it":                  {Evidence{Plan: &alone, End: 110, Log: Absent, TimestampMatches: true}, missing},
		"the end of an own topic tells":     {Evidence{Plan: &alone, End: 110, TimestampMatches: true}, arrived},
		"a clone has written as many":       {Evidence{Plan: &alone, End: 110}, doubtful},
		"the end of a shared topic is mute": {Evidence{Plan: &shared, End: 110, TimestampMatches: true}, doubtful},
		"a new topic has reached the end":   {Evidence{Plan: &alone, End: 110, Recreated: true, TimestampMatches: true}, doubtful},
		"a new topic is empty":              {Evidence{Plan: &alone, Recreated: true}, missing},
		"no idempotence":                    {Evidence{Plan: &plain, End: 110, Log: Present}, doubtful},
	} {
		c.evidence.queried = all
		if got, _ := decide(&c.evidence); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}

func TestSearchProvesAbsenceOnlyWithoutHoles(t *testing.T) {
	for want, bases := range map[Presence][]int64{Absent: {100, 110}, Unknown: {110}} {
		s := search{plan: &Plan{Producer: Producer{ID: 7}, Count: 10}, next: 100}
		for _, base := range bases {
			s.observe(&batch.Header{BaseOffset: base, LastOffsetDelta: 9, ProducerID: 8})
		}
		if got := s.result(120); got != want || s.result(121) != Unknown {
			t.Errorf("batches at %v: %d, want %d", bases, got, want)
		}
	}
}
