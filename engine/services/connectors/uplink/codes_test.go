package uplink

import (
	"testing"

	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/ledger"
	"cairn/engine/services/connect/task/tasktest"
)

func TestRepeatsAreBadOnlyForAnExactlyOnceLink(t *testing.T) {
	for _, idempotent := range []bool{true, false} {
		env := tasktest.NewEnv(t, Uplink(), map[string]string{"bootstrap.servers": "127.0.0.1:9092", "topics": "a", "site": "s"})
		r := &runner{state: &state{}, sender: &delivery.Sender{}}
		r.env, r.target.Cluster, r.sender.PossiblyTwice = env, &delivery.Cluster{Idempotent: idempotent}, 2
		r.reportRepeats()
		found := env.Ledger.(*ledger.Account).Book().Findings(nil, "")
		if len(found) != 1 || found[0].Records != 2 || found[0].Bad != idempotent {
			t.Errorf("with idempotent=%t, the findings are %+v", idempotent, found)
		}
	}
}
