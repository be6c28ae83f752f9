package sitefile

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/resource"
)

const (
	// Resources of the site file have been changed or deleted since it was applied. This is bad if a
	// connector, a transform or a backup is missing. Grade: note or bad.
	codeDrift doctor.Code = "site-file-drift"
	// A site file was applied only in part. Grade: bad.
	codeIncomplete doctor.Code = "site-file-incomplete"
	// The site file from the machine's boot partition has a mistake, and was not applied.
	// Grade: bad.
	codeRefused doctor.Code = "site-file-refused"
)

const (
	// surveyWait is how long a diagnosis waits for a survey before it uses the previous one.
	surveyWait = 300 * time.Millisecond
	// surveyAgeMax is how long a survey is valid while the tree does not change. Models are not in it.
	surveyAgeMax = 5 * time.Minute
)

// drift holds what the findings need between two diagnoses.
type drift struct {
	refusal   atomic.Pointer[string] // the first fault of an initial file
	surveying atomic.Bool
	latest    atomic.Pointer[survey]
}

// survey is one comparison of the cluster with the record.
type survey struct {
	zxid     int64
	at       time.Duration
	findings []doctor.Finding
}

func (s *site) findings() []doctor.Finding {
	shards, err := readShards(s.store)
	if err == nil && len(shards) == 0 {
		if fault := s.drift.refusal.Load(); fault != nil {
			return []doctor.Finding{{Grade: doctor.Bad, Code: codeRefused, Text: "the initial site file was refused: " + *fault + "; correct it, and run `cairn apply`"}}
		}
		return nil
	}
	if err == nil { // without a quorum, the last result stands
		s.refreshSurvey()
	}
	if latest := s.drift.latest.Load(); latest != nil {
		return latest.findings
	}
	return nil
}

func (s *site) refreshSurvey() {
	next := &survey{at: s.env.Clock.Now().Mono}
	_, next.zxid = s.env.Ensemble.Applied()
	if last := s.drift.latest.Load(); last != nil && last.zxid == next.zxid && next.at-last.at < surveyAgeMax || s.drift.surveying.Swap(true) {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer s.drift.surveying.Store(false)
		if s.survey(next) {
			s.drift.latest.Store(next)
		}
	}()
	select {
	case <-done:
	case <-time.After(surveyWait):
	}
}

// survey fills in the findings. It returns false during an apply, or if the cluster is unavailable,
// which has findings of its own.
func (s *site) survey(into *survey) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 3*syncTimeout)
	defer cancel()
	have, err := s.read(ctx)
	if err != nil {
		return false
	}
	record, err := readRecord(s.store)
	if err != nil {
		return false
	}
	report := func(grade doctor.Grade, code doctor.Code, format string, ids []string) {
		into.findings = append(into.findings, doctor.Finding{Grade: grade, Code: code, Subject: "cluster", Text: fmt.Sprintf(format, plural.List(ids))})
	}
	if ids := record.Pending(); len(ids) > 0 {
		if node, _, err := s.lock.last(); err != nil || s.lock.applying(ctx, node) {
			return false
		}
		report(doctor.Bad, codeIncomplete, "the site file was not applied completely, which may affect %s; run `cairn apply` again", ids)
	}
	ids := record.Drifted(s.kinds(), have)
	missing := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		kind, name, _ := strings.Cut(id, "/")
		k, err := resource.Find(s.kinds(), kind)
		return err != nil || k.Stage != resource.Tasks || have[kind][name] != nil
	})
	if len(missing) > 0 {
		report(doctor.Bad, codeDrift, "deleted since the site file was applied: %s; apply or push the file again, or update it and run `cairn apply`", missing)
	} else if len(ids) > 0 {
		report(doctor.Note, codeDrift, "changed since the site file was applied: %s; apply the file again, or update it and run `cairn apply`", ids)
	}
	return true
}
