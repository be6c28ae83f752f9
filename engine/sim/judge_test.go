package sim

import (
	"time"

	"cairn/engine/ensemble/jute"
	"cairn/engine/sim/history"
)

// judgeTrees compares every node's tree with what was acknowledged.
func (w *world) judgeTrees() {
	h := w.record.History()
	for _, id := range w.ids {
		tree := map[string]history.Node{}
		err := w.nodes[id].tree(func(path string, data []byte, stat jute.Stat) {
			tree[path] = history.Node{Value: string(data), Version: stat.Version, Czxid: stat.Czxid, Mzxid: stat.Mzxid}
		})
		if err != nil {
			w.failf("box %d shows no tree: %v", id, err)
			return
		}
		for _, v := range history.Final(h, tree) {
			w.failf("box %d: %v", id, v)
		}
	}
}

// judge checks the history.
func (w *world) judge() {
	if w.failure != "" {
		return
	}
	for _, v := range history.Check(w.record.History(), history.Options{ExpirySlack: w.expirySlack(), Timeout: 60 * time.Second}) {
		w.broken[v.Rule]++
		w.failf("%v", v)
	}
}
