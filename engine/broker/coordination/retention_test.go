package coordination

import (
	"testing"
	"time"

	"cairn/engine/kafka/catalog"
)

func TestOneNodeCannotExpireOffsetsOrTransactionsEarly(t *testing.T) {
	const year = 365 * 24 * time.Hour
	c, s := &Coordinators{cfg: Config{ID: 1}}, catalog.Empty(catalog.Base{BrokerID: 1})
	own := c.retention(s)
	for _, step := range []struct {
		broker                int32
		keeps                 time.Duration
		offsets, transactions time.Duration
	}{
		{2, year, year, year},
		{3, year, year, year},
		{3, time.Minute, own.Offsets, own.Transactions},
	} {
		data := catalog.EncodeBroker(&catalog.Broker{ID: step.broker, Retention: &catalog.Retention{Offsets: step.keeps, Transactions: step.keeps}})
		s = catalog.Project(s, catalog.Batch{Changes: []catalog.Change{{Path: catalog.BrokerPath(step.broker), Data: data}}})
		if got := c.retention(s); got.Offsets != step.offsets || got.Transactions != step.transactions || own.Offsets != 7*24*time.Hour {
			t.Errorf("%+v: got %+v, and %+v alone", step, got, own)
		}
	}
}
