package uplink

import (
	"fmt"

	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/uplink/align"
)

// deficit counts the records that were reported as missing because a target topic was deleted. A
// restore does not always end it: the backup may be one of the recreated topic.
type deficit struct {
	Missing int64 `json:"missing"`
	// Recovered is the sum over the partitions that are realigned so far.
	Recovered int64 `json:"recovered,omitempty"`
}

// addDeficit also drops the deficits of former targets.
func (st *state) addDeficit(target string, records int64) {
	kept := map[string]deficit{}
	for _, t := range st.topics {
		if d, ok := st.Deficits[t.target]; ok {
			kept[t.target] = d
		}
	}
	kept[target] = deficit{Missing: kept[target].Missing + records}
	st.Deficits, st.dirty = kept, true
}

// reduceDeficit follows the realignment of a partition. After the last, it corrects the finding.
func (r *runner) reduceDeficit(t *topic, recovered int64) {
	d, ok := r.Deficits[t.target]
	if !ok {
		return
	}
	d.Recovered += max(recovered, 0)
	r.Deficits[t.target] = d
	if d.Recovered == 0 || r.awaitsAlignment(t) {
		return
	}
	delete(r.Deficits, t.target)
	r.env.Ledger.Withdraw(codeTargetGap, t.target)
	cause := fmt.Sprintf("target topic %s was restored", t.target)
	if rest := d.Missing - d.Recovered; rest > 0 {
		r.addDeficit(t.target, rest)
		r.incident(task.Incident{Code: codeTargetGap, Effect: task.Gap, Key: t.target, Records: rest,
			Text: cause + ", but only with a part of its deleted records; another backup of the target or the site may have the rest"})
	} else {
		r.note(codeChanged, cause+", so its deleted records are no longer missing")
	}
}

// surplus returns how many more of the site's records a refilled partition has than the one that it
// replaces, or 0 if the offsets do not tell.
func surplus(target align.Target, sources []align.Source, moves []move) int64 {
	end, written := target.End, int64(0)
	for i, s := range sources {
		if !target.Exclusive || s.Remapped || s.Written == unknownOffset {
			return 0
		}
		end, written = end+moves[i].resent+moves[i].expired-moves[i].arrived, max(written, s.Written)
	}
	return end - written
}
