package topics

import "testing"

func allStates() (all []expectation) {
	for bits := range 1 << 5 {
		if s := (expectation{bits&1 != 0, bits&2 != 0, bits&4 != 0, bits&8 != 0, bits&16 != 0}); s.candidate || !s.inSync {
			all = append(all, s)
		}
	}
	return all
}

// The test visits every fate that any sequence of decisions can reach.
func TestNoFateDestroysTheLastCopy(t *testing.T) {
	seen, reasons := map[fate]bool{{}: true}, map[reason]bool{}
	for queue := []fate{{}}; len(queue) > 0; queue = queue[1:] {
		for why := logLost; why <= vanished; why++ {
			for _, s := range allStates() {
				was := queue[0]
				is := was.decide(why, s)
				if broken := brokenRule(was, is, why, s); broken != "" {
					t.Errorf("%+v becomes %+v for reason %d with %+v: %s", was, is, why, s, broken)
				}
				if !seen[is] {
					seen[is], reasons[is.reason], queue = true, true, append(queue, is)
				}
			}
		}
	}
	if len(reasons) != int(vanished) {
		t.Errorf("only the reasons %v have an effect", reasons)
	}
}

func brokenRule(was, is fate, why reason, s expectation) string {
	ordered, empties := why == topicDeleted || why == reassigned, is.action != keep && !is.removes()
	switch {
	case (is.atOpen(s) != is) != (empties && s.inSync):
		return "exactly the members of the ISR must keep their logs after all"
	case was.removes() && (is.action != was.action || !is.removes()):
		return "a removal must be final"
	case ordered && !is.removes():
		return "the replica must go"
	case was.removes() || is == was:
	case is.action == deleteFiles && !ordered && (why != movedDirectory || s.candidate || !s.movable):
		return "the cluster may need the deleted log"
	case empties && (s.inSync || !s.otherLeads):
		return "the empty log could lead"
	case (why == logLost || why == logTrimmed) && (s.candidate || !s.barred):
		return "the leader would take the old log's progress for the new one's"
	case is.action == copyAgain && (why == logLost || why == logCutOff):
		return "the leader may lack records of the old log"
	}
	return ""
}
