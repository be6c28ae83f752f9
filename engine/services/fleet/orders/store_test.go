package orders

import (
	"maps"
	"slices"
	"testing"

	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/trial"
)

func recordAt(serial int64, phase trial.Phase) record {
	return record{Serial: serial, State: trial.State{Phase: phase}}
}

func rowsWith(kind string, r record) table.Rows {
	return table.Rows{kind: {Data: table.EncodeJSON(r)}}
}

func TestARecordThatAnotherNodeHasChangedIsNotReplaced(t *testing.T) {
	last := recordAt(7, trial.Applying)
	next := recordAt(7, trial.Watching)
	for name, c := range map[string]struct {
		rows table.Rows
		want error
	}{
		"unchanged":               {rowsWith(order.Apply, last), nil},
		"an earlier attempt":      {rowsWith(order.Apply, next), nil},
		"another phase":           {rowsWith(order.Apply, recordAt(7, trial.Reverting)), errOvertaken},
		"a newer order":           {rowsWith(order.Apply, recordAt(8, trial.Applying)), errOvertaken},
		"only another kind's row": {rowsWith(order.Update, last), errOvertaken},
	} {
		if _, err := planReplace(c.rows, order.Apply, last, next, nil); err != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestOnlyAnActiveOrderKeepsItsBody(t *testing.T) {
	attached := map[string]any{bodySuffix: order.Body{}}
	for phase, want := range map[trial.Phase]struct{ put, deleted []string }{
		trial.Checking: {put: []string{"apply", "apply.body"}},
		order.Kept:     {put: []string{"apply"}, deleted: []string{"apply.body", "apply.baseline"}},
	} {
		c, err := planReplace(nil, order.Apply, record{}, recordAt(1, phase), attached)
		put := slices.Sorted(maps.Keys(c.Put))
		if err != nil || !slices.Equal(put, want.put) || !slices.Equal(c.Delete, want.deleted) {
			t.Errorf("%s: puts %v, deletes %v, %v", phase, put, c.Delete, err)
		}
	}
}
