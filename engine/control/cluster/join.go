package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/floor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/spool"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/link"
	"cairn/platform/identity"
	"cairn/platform/vfs"
)

// Errors of Join.
var (
	ErrInUse  = errors.New("this node has topics or znodes, and joining would delete them: join from an unused node, or move the data first")
	ErrMember = errors.New("this node belongs to a cluster already")
)

// Joining is a request to join a cluster.
type Joining struct {
	Address string `json:"address"` // the address of any member of the cluster
	Port    int    `json:"port"`    // the port on which this node will listen for other nodes
	Listen  string `json:"listen,omitempty"`
	Secret  string `json:"secret"`

	advertise string // the setting link-advertise
	listed    listedAs
}

// Join makes this node a member of another cluster, effective from its next start. The node must be
// standalone and hold no user data. Join authenticates with the join secret s, and ignores
// q.Secret.
func (m *Manager) Join(ctx context.Context, q Joining, s identity.Secret) error {
	if m.cfg.Ensemble != nil {
		return ErrMember
	}
	if m.cfg.ZooCfg {
		return errZooCfg
	}
	if err := m.deps.CheckUnused(); err != nil {
		return err
	}
	if err := m.deps.Machine.join(ctx, q, s); err != nil {
		return err
	}
	m.restartNeeded.Store(true)
	return nil
}

// CheckUnused returns ErrInUse if clients have created znodes or topics. Once the tree is readable, it
// calls unusedTopic for a topic that does not count.
func CheckUnused(e *ensemble.Ensemble, s *spool.Spool, unusedTopic func() string) error {
	err := s.HoldsNothing()
	if errors.Is(err, spool.ErrNotEmpty) {
		return ErrInUse
	}
	if err != nil {
		return err
	}
	ignored := unusedTopic()
	var topics []string // stays empty if the node has never run a broker
	err = e.View(func(t *znode.Tree, _ *ensemble.Watches) {
		topics, _, _ = t.Children(path.Dir(catalog.TopicPath("t")), znode.System())
	})
	if err == nil && slices.ContainsFunc(topics, func(topic string) bool { return topic != ignored && !catalog.IsInternal(topic) }) {
		err = ErrInUse
	}
	return err
}

// join joins a cluster with the node's own key. If the node once ran on a cloned disk, it may have
// generated a replacement key (see nextKeyDir); join discards that key first.
func (m *Machine) join(ctx context.Context, q Joining, s identity.Secret) error {
	if err := vfs.RemoveAll(m.FS, m.path(nextKeyDir)); err != nil {
		return err
	}
	key, err := m.key()
	if err != nil {
		return err
	}
	return m.joinWithKey(ctx, key, q, s)
}

// joinWithKey sends a join request to a member and saves the response in cluster.json.
func (m *Machine) joinWithKey(ctx context.Context, key identity.Key, q Joining, s identity.Secret) error {
	request, err := json.Marshal(joinRequest{Key: key.Public(), Port: q.Port, Build: m.Version, Advertise: q.advertise, Listed: q.listed, Security: m.Security.Describe()})
	if err != nil {
		return err
	}
	b, err := link.Join(ctx, m.Dial, q.Address, s, request)
	if err != nil {
		return err
	}
	var response joinResponse
	if err := json.Unmarshal(b, &response); err != nil {
		return fmt.Errorf("join: invalid response from %s: %w", q.Address, err)
	}
	if response.Refused {
		return fmt.Errorf("join: %s refused the request: %w", q.Address, Refusal(response.Error))
	}
	if response.Error != "" {
		return fmt.Errorf("join: %s refused the request: %s", q.Address, response.Error)
	}
	e, err := response.Membership.Ensemble()
	if err != nil {
		return fmt.Errorf("join: invalid response from %s: %w", q.Address, err)
	}
	if err := m.checkReleases(e, key, keysOf(response.Membership)); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if err := m.Security.Adopt(response.Security); err != nil {
		return fmt.Errorf("join: %w", err)
	}
	response.Membership.DeleteData, response.Membership.Listen = true, q.Listen
	return m.save(response.Membership)
}

// checkReleases returns a Refusal if the cluster that has admitted this machine is too old for it.
// A node responds to that query only after the admission.
func (m *Machine) checkReleases(e *formation.Ensemble, key identity.Key, keys link.Keys) error {
	if m.CheckPeers == nil {
		return nil
	}
	cfg := link.Config{NodeID: e.NodeID, Cluster: e.Cluster, Peers: e.Peers, Key: &key}
	err := m.CheckPeers(floor.Check{Link: cfg, Keys: keys, Dial: m.Dial})
	if errors.As(err, new(*floor.OlderError)) {
		return Refusal(err.Error() + "; then join again")
	}
	return err
}
