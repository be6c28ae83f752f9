package transform

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connectors/transform/child"
	"cairn/engine/services/connectors/transform/steps"
)

// A change of the steps or of the input writes the open windows that do not continue. The state topic
// has the text of the steps that the state belongs to, so any node can do that, also after a pause or
// a change of cairn.toml. The results, the deletion of the state and the new text share a transaction.

// stepsID identifies the steps in a checkpoint. It is empty if they have no state.
func (s *Spec) stepsID() string {
	if !s.Outline.Stateful() {
		return ""
	}
	sum := sha256.Sum256([]byte(s.Text))
	return hex.EncodeToString(sum[:8])
}

// saveSteps adds the text of the steps to the transaction, unless the state topic has it. The last
// checkpoint may be nil.
func (s *session) saveSteps(last *checkpoint) error {
	if s.stepsID == "" || (last != nil && last.Steps == s.stepsID) {
		return nil
	}
	s.dirty = true
	return s.transaction.produce(s.ctx, &kgo.Record{Topic: s.stateTopic(), Key: []byte(stepsKey), Value: []byte(s.spec.Text), Timestamp: s.env.Clock.Now().Wall})
}

// loadState gives the child the state of a checkpoint, and writes the windows that do not continue.
// applies is false if the state belongs to another input.
func (s *session) loadState(rd *records.Reader, all records.Range, last *checkpoint, applies bool) error {
	earlier, err := s.earlierSteps(rd, all, last, applies)
	if err != nil {
		return err
	}
	if last.Steps != "" && !s.earlierBroken { // the defaults decide where windows start
		s.child.FormerDefaults = last.FormerDefaults
	}
	changed := earlier.Text != s.spec.Text || s.child.FormerDefaults != s.env.FormerDefaults
	if changed {
		if err := s.define(earlier); err != nil {
			return s.blameEarlierSteps(err)
		}
	}
	summary, err := s.loadEntries(rd, all, last, applies)
	if applies && !changed && summary.Obsolete == 0 {
		return err
	}
	if err == nil {
		err = s.retire(len(last.Offsets), applies)
	}
	if err != nil {
		return s.blameEarlierSteps(err)
	}
	s.dirty = true
	s.status.setSummary(child.Summary{}) // the next commit describes the present steps
	s.child.FormerDefaults = s.env.FormerDefaults
	return s.child.Succeed(s.spec.Text, applies)
}

// earlierSteps returns the steps with which to restore the state. If those of the checkpoint are
// unknown or cannot run, their windows belong to no step, and so become dead letters.
func (s *session) earlierSteps(rd *records.Reader, all records.Range, last *checkpoint, applies bool) (*Spec, error) {
	earlier := s.spec
	switch {
	case s.earlierBroken && !applies:
		earlier.Text = steps.JQ(".")
	case s.earlierBroken, last.Steps == "", last.Steps == s.stepsID:
		return &earlier, nil
	default:
		err := rd.Scan(s.ctx, &all, func(r *records.Record) error {
			if string(r.Key) == stepsKey {
				earlier.Text = string(r.Value)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	var invalid error
	earlier.Outline, invalid = steps.Outline(earlier.Text)
	removed := func(url string) bool { return !slices.Contains(s.spec.Outline.URLs(), url) }
	if invalid != nil || slices.ContainsFunc(earlier.Outline.URLs(), removed) { // the transform may call only its present servers
		return nil, s.blameEarlierSteps(child.Refusal("they are invalid, or call another inference server"))
	}
	return &earlier, nil
}

// define replaces the child's steps, and adds their models.
func (s *session) define(spec *Spec) error {
	if err := s.child.Define(spec.Text, spec.From); err != nil {
		return err
	}
	return (&modelSet{spec: spec, open: s.env.Kafka, loaded: maps.Clone(s.models.loaded)}).load(s.ctx, s.child, s.identity.caller())
}

// retire writes the windows that the present steps do not keep, or all windows.
func (s *session) retire(partitions int, keep bool) error {
	next := ""
	if keep {
		next = s.spec.Text
	}
	// A schema that only the earlier steps use may be gone for good, so its records must not wait.
	s.child.Schemas = s.node.schemaFinder(s.ctx, s.identity.caller())
	defer func() { s.child.Schemas = s.awaitSchema }()
	for index := range int32(partitions) {
		s.batch.partition = &partition{index: index} // the present input may lack it
		for more := true; more; {
			s.nowMs = s.env.Clock.Now().Wall.UnixMilli()
			outcome, err := s.child.Retire(index, next, s)
			if err != nil {
				return err
			}
			s.count(outcome)
			more = outcome.More
		}
	}
	return nil
}

// blameEarlierSteps makes the next session do without the earlier steps, if they have caused an error.
func (s *session) blameEarlierSteps(err error) error {
	_, crashed := errors.AsType[*child.Crash](err) // also for lack of memory, which the results may cause
	faulty := isFault(err) || crashed || settings.SettingErrors(err) != nil
	if !faulty || s.earlierBroken || s.ctx.Err() != nil {
		return err
	}
	s.earlierBroken = true
	s.env.Log.Warn("the earlier steps of a transform cannot run; their open windows become dead letters", "error", err)
	return errRestart
}
