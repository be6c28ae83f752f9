package registration

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/kafka/catalog"
)

// markTree applies each write to a catalog, unless it is told to fail.
type markTree struct {
	catalog.Tree
	catalog  *catalog.Catalog
	reg      *Registration
	noQuorum atomic.Bool
}

func (m *markTree) Multi(ops []catalog.Op, done func([]catalog.OpResult, error)) {
	if m.noQuorum.Load() {
		done(nil, catalog.ErrNoQuorum)
		return
	}
	kind := map[catalog.OpKind]catalog.ChangeKind{catalog.OpCreate: catalog.Created, catalog.OpDelete: catalog.Deleted}[ops[0].Kind]
	m.apply(catalog.Change{Kind: kind, Path: ops[0].Path})
	done(nil, nil)
}

func (m *markTree) apply(changes ...catalog.Change) {
	m.catalog.Apply(catalog.Batch{Zxid: m.catalog.Current().Zxid + 1, Changes: changes})
	m.reg.followRollback(m.catalog.Current())
}

// run starts broker 1 again, and registers it.
func (m *markTree) run(incarnation byte, rolledBack bool) {
	cfg := Config{ID: 1, Incarnation: catalog.UUID{incarnation}}
	m.reg = New(cfg, Deps{Tree: m, Catalog: m.catalog, RolledBack: func() bool { return rolledBack }})
	data := catalog.EncodeBroker(&catalog.Broker{ID: 1, Incarnation: cfg.Incarnation})
	m.apply(catalog.Change{Path: catalog.BrokerPath(1), Data: data, Czxid: m.catalog.Current().Zxid + 1})
}

func TestTheRollbackMarkLastsUntilTheReplicasAreVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &markTree{catalog: catalog.New(catalog.Base{}, func(p catalog.Problem) { t.Error(p.Err) })}
		want := func(when string, marked bool) {
			t.Helper()
			<-time.After(time.Second)
			synctest.Wait()
			if m.catalog.Current().RolledBack(1) != marked {
				t.Fatalf("%s: want the mark: %t", when, marked)
			}
		}
		compared := catalog.Change{
			Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(catalog.PartitionState{Leader: catalog.NoLeader, ISR: []int32{1, 2}}),
		}
		m.run(1, false)
		topic := catalog.EncodeTopic(catalog.TopicAssignment{ID: catalog.UUID{7}, Partitions: [][]int32{{1, 2}}})
		m.apply(catalog.Change{Path: catalog.TopicPath("t"), Data: topic}, compared)
		m.run(2, false)
		want("after an ordinary restart", false)

		m.noQuorum.Store(true)
		m.run(3, true)
		m.noQuorum.Store(false)
		want("after a rollback and a failed write", true)
		m.apply(compared)
		want("after the comparison", false)

		m.run(4, false)
		m.reg.MarkRolledBack()
		want("after another replica's report", true)
		m.run(5, false)
		want("after a further restart", true)
		m.apply(compared)
		want("after the comparison in that run", false)
	})
}
