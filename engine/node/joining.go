package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/znode"
	"cairn/engine/link"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// A machine joins a cluster so:
//
//  1. Somebody invites others on a machine of the cluster. From then on the cluster has a secret, and
//     its nodes talk under TLS alone, each by its own key.
//  2. The new machine proves that it knows the secret, and tells its key. A node of the cluster writes
//     that into the tree, under a number that nobody had: from then on the key counts.
//  3. The new machine writes down what it is told (formation.Place), starts anew, and is taken in as
//     one is that was started with --join.
const (
	placeFile    = "cluster.json"
	placeMax     = 1 << 20
	joinSecret   = znode.PathSecret + "/join"
	keyGone      = "gone" // in the place of a key: the number is given to nobody else
	joiningMax   = 100    // tries to find a free number
	joinPatience = 10 * time.Second
)

// ErrPlaced: the box belongs to a cluster from now on, and is to be opened once more.
var ErrPlaced = errors.New("this node belongs to a cluster from now on")

// byFile tells whether a zoo.cfg says who the nodes are.
func (n *Node) byFile() bool { return n.cfg.ZooKeeper != nil && n.cfg.ZooKeeper.File != nil }

var errFile = errors.New("the nodes of this cluster are those that its zoo.cfg names: add a server there")

// errUsed: a machine that somebody uses keeps what it has.
var errUsed = errors.New("this machine has topics or znodes, which it would lose: join from a machine that nobody has used, or move them first")

// join makes this node, which was alone and which nobody has used, one of a cluster.
func (n *Node) join(ctx context.Context, q Joining, s identity.Secret) error {
	if n.cfg.Ensemble != nil {
		return errors.New("this node belongs to a cluster already")
	}
	if n.byFile() {
		return errFile
	}
	if err := n.unused(); err != nil {
		return err
	}
	if err := n.apply(ctx, q, s); err != nil {
		return err
	}
	n.placed.Store(true)
	return nil
}

// apply asks a node of a cluster to let this machine in, and writes down what it is told.
func (n *Node) apply(ctx context.Context, q Joining, s identity.Secret) error {
	if err := vfs.RemoveAll(n.deps.FS, path.Join(n.cfg.Data, nextDir)); err != nil {
		return err
	}
	key, err := identity.ReadOrMake(n.deps.FS, n.cfg.Data, n.deps.Random)
	if err != nil {
		return err
	}
	n.files.Verify(machineKeyFile) // makes the copy of a new key
	return n.ask(ctx, key, q, s)
}

// ask is apply under a key.
func (n *Node) ask(ctx context.Context, key identity.Key, q Joining, s identity.Secret) error {
	question, err := json.Marshal(application{Key: key.Public(), Port: q.Port, Build: n.cfg.Version})
	if err != nil {
		return err
	}
	b, err := link.Join(ctx, n.deps.Dial, q.Address, s, question)
	if err != nil {
		return err
	}
	var a admission
	if err := json.Unmarshal(b, &a); err != nil {
		return fmt.Errorf("join: %s answers something else: %w", q.Address, err)
	}
	if a.Error != "" {
		return fmt.Errorf("join: %s says: %s", q.Address, a.Error)
	}
	if _, err := a.Place.Ensemble(); err != nil {
		return fmt.Errorf("join: %s answers something else: %w", q.Address, err)
	}
	a.Place.Anew, a.Place.Listen = true, q.Listen
	return writePlace(n.files, a.Place)
}

// unused returns errUsed for a machine that somebody uses.
func (n *Node) unused() error {
	err := n.spool.HoldsNothing()
	if errors.Is(err, spool.ErrNotEmpty) {
		return errUsed
	}
	if err != nil {
		return err
	}
	var topics []string // none where there was never a broker
	err = n.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		topics, _, _ = t.Children(path.Dir(catalog.TopicPath("t")), znode.Box())
	})
	if err == nil && slices.ContainsFunc(topics, func(topic string) bool { return !catalog.IsInternal(topic) }) {
		err = errUsed
	}
	return err
}

// Enter has a node that does not run belong to a cluster from its next start on.
func Enter(ctx context.Context, cfg Config, deps Deps, q Joining) error {
	s, err := identity.ParseSecret(q.Secret)
	if err != nil {
		return err
	}
	n := &Node{cfg: cfg, deps: deps, readySoon: make(chan struct{})}
	err = func() error {
		for _, step := range []func() error{n.openData, n.openSpool} {
			if err := step(); err != nil {
				return err
			}
		}
		if n.cfg.Ensemble == nil { // else it says that it belongs to one
			if err := n.openEnsemble(); err != nil {
				return err
			}
		}
		return n.join(ctx, q, s)
	}()
	return errors.Join(err, n.Close())
}

// Joining is the body of POST /cluster/join.
type Joining struct {
	Address string `json:"address"` // of a node of the cluster
	Port    int    `json:"port"`    // where this node listens for the others
	Listen  string `json:"listen,omitempty"`
	Secret  string `json:"secret"`
}

func (n *Node) serveJoin(r *http.Request) error {
	var q Joining
	if err := decodeBody(r, &q); err != nil {
		return err
	}
	s, err := identity.ParseSecret(q.Secret)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), clusterTime)
	defer cancel()
	return n.join(ctx, q, s)
}
