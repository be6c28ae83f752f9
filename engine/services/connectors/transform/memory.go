package transform

import (
	"errors"
	"fmt"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/child"
)

// burstBytes is the free memory that one batch must use up to be blamed for a shortage.
const burstBytes = 16 << 20

// processBatch calls the child. If memory runs out, either the batch has used up much of it, which is a
// crash that can end in a dead letter, or there was little left, and the task must wait for more.
func (s *session) processBatch() (child.Outcome, error) {
	b := &s.batch
	alone, _ := s.suspects.lookup(b.partition.index, b.first)
	s.env.Memory.Share() // the memory of a busy task is measured more often
	space := s.env.Memory.Available(alone)
	outcome, err := s.child.Process(b.partition.index, s)
	if child.IsShortage(err) && space >= burstBytes {
		err = &child.Crash{Reason: fmt.Sprintf("the steps exceeded the %d MiB of memory that were free", space>>20), Killed: true}
	}
	if crash, ok := errors.AsType[*child.Crash](err); ok && crash.Killed && space >= burstBytes {
		s.burst = marked{crash, errRestart}
	}
	return outcome, err
}

// evictExcess applies a lowered max_keys to the restored state. Otherwise a state that has become too
// large for the child could never shrink.
func (s *session) evictExcess() error {
	for _, p := range s.input.partitions {
		s.batch.partition = p
		for more := p.waiting; more; { // after a restore, it is set for each partition with state
			s.nowMs = s.env.Clock.Now().Wall.UnixMilli()
			outcome, err := s.child.EvictExcess(p.index, s)
			if err != nil {
				return err
			}
			s.count(outcome)
			more, s.dirty = outcome.More, s.dirty || outcome.Evicted > 0
			if err := s.commitIfDue(); err != nil {
				return err
			}
		}
	}
	return nil
}

// measure warns if the state approaches half of the child's memory. A session does not start above
// that, because valid records would then crash the child and become dead letters.
func (s *session) measure(starting bool) error {
	limit := s.node.limits.ChildBytes / 2
	warning := limit / 4 * 3
	if !starting && (s.totals.Read == s.measured || residentBytes(int64(s.child.PID())) < warning) {
		return nil // a measurement costs a garbage collection
	}
	occupied, err := s.child.Measure()
	if err != nil {
		return fmt.Errorf("measure the state: %w", err)
	}
	s.measured = s.totals.Read
	text := fmt.Sprintf("the state and the models take %d MiB, and the transform cannot start with more than %d MiB: "+
		"lower max_keys, which applies to each partition, or raise the setting memory", occupied>>20, limit>>20)
	switch {
	case starting && occupied > limit:
		return task.Permanent(errors.New(text))
	case occupied < warning, !s.spec.Outline.Stateful():
		text = ""
	}
	s.status.set(noteMemory, text)
	return nil
}
