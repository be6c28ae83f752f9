package metastore

import (
	"path"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
)

// AdvanceIn implements ensemble.Deps.Advance for Kafka's leader epochs and producer IDs.
func AdvanceIn(t *znode.Tree, gap int32) (ops []jute.Op) {
	topics := path.Dir(catalog.TopicPath("t"))
	if _, _, kafka := t.Peek(topics); !kafka {
		return nil
	}
	t.Walk(topics, func(name string, data []byte, stat jute.Stat) bool {
		if state, err := catalog.AdvanceState(data, stat.Mzxid, gap); err == nil { // other znodes do not parse
			ops = append(ops, jute.Op{Type: jute.OpSetData, Path: name, Data: state, Version: -1})
		}
		return true
	})
	block, _, _ := t.Peek(catalog.ProducerIDBlockPath)
	return append(ops, Upsert(catalog.ProducerIDBlockPath, catalog.AdvanceProducerIDs(block, gap))...)
}
