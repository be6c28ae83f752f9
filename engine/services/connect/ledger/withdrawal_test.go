package ledger

import (
	"testing"

	"cairn/engine/services/connect/task"
)

func TestAWithdrawalHidesNoOtherIncident(t *testing.T) {
	a := NewAccount()
	a.Add(task.Incident{Code: "gap", Key: "a", Records: 100})
	marks := a.Book().Closed(nil, []task.Code{"gap"})
	a.Add(task.Incident{Code: "gap", Key: "b", Records: 10})
	a.Add(task.Incident{Code: "gap", Key: "a", Records: 1})
	stored := a.Book()
	a.Withdraw("gap", "a")
	if got := stored.Merged(a.Book()).Findings(marks, ""); len(got) != 1 || got[0].Records != 10 || !got[0].Bad {
		t.Errorf("got %+v, want the 10 records of b", got)
	}
	a.Withdraw("gap", "b")
	if got := a.Book().Findings(marks, ""); got != nil {
		t.Errorf("got %+v, want no finding", got)
	}
}
