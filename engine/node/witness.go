package node

import (
	"errors"
	"fmt"
	"path"

	"cairn/engine/base/plural"
	"cairn/engine/broker"
	"cairn/engine/storage/seglog"
)

// Witness configures a node that votes and stores the replicated tree, but stores no partitions and
// runs no connectors.
type Witness struct {
	// LogDirs are the Kafka log directories that the node's settings name, if any. A witness does not
	// start while they, or the default directory, hold replicas.
	LogDirs []string
}

// checkWitness fails if a witness has replicas on its disk. They could be the only copies, and no
// broker would serve them.
func (n *Node) checkWitness() error {
	w := n.cfg.Witness
	if w == nil {
		return nil
	}
	if n.cfg.Kafka != nil {
		return errors.New("a witness cannot serve Kafka")
	}
	for _, dir := range append([]string{path.Join(n.cfg.Data, broker.TopicsDir)}, w.LogDirs...) {
		count, err := seglog.CountPartitions(n.deps.FS, dir)
		if err != nil {
			return fmt.Errorf("check that this witness holds no replicas: %w", err)
		}
		if count > 0 {
			return fmt.Errorf("this node cannot become a witness, because %s holds %s; nothing was changed. Start it without witness, and run `cairn cluster drain`. "+
				"Or, once every partition has an in-sync replica on another node, stop this node, move that directory away, and start it as a witness",
				dir, plural.Count(count, "replica"))
		}
	}
	return nil
}

// publishWitness tells the cluster whether this node is a witness.
func (n *Node) publishWitness() error {
	if n.link != nil {
		n.store.PublishWitness(n.id.Number, n.cfg.Witness != nil, n.deps.Observer.Log)
	}
	return nil
}
