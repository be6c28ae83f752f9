package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path"
	"strconv"

	"cairn/engine/control/bootstrap"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/platform/identity"
	"cairn/platform/mailbox"
	"cairn/platform/observe"
)

// BootstrapConfig configures the bootstrap phase, in which a node without a cluster finds an
// existing cluster or creates one together with other nodes.
type BootstrapConfig struct {
	// Secret is the join secret: the shared secret with which nodes prove that they may join.
	Secret identity.Secret
	// Expect is the number of nodes that must find each other before they create a new cluster. If
	// it is 0, this node only joins an existing cluster.
	Expect int
	// Members, if not empty, lists the addresses of a new cluster's nodes, and Expect is then 0.
	// Position is this node's entry, starting at 1, and becomes its ID. If a cluster exists, this node
	// joins it instead.
	Members  []string
	Position int
	// Known lists the addresses at which to look for other nodes.
	Known []string
	// Own returns the address at which other nodes reach this node, or "" while the machine has no
	// address. Own is not called if the Listen field names a specific host.
	Own func() string
	// Listen is the address on which this node listens for other nodes.
	Listen string
	// Advertise, if not empty, is the address at which other nodes reach this node. It overrides Own.
	Advertise string
	// Find searches for other nodes once.
	Find func(found func(address string))
	// Waits is called with the node's name and a function that describes what the node is waiting
	// for. The name is empty if the node does not listen for other nodes.
	Waits func(name string, waits func() string)
	// Invited means that starting the node counts as an invitation, even if it was drained.
	Invited bool
}

// BootstrapDeps are the additional dependencies of Bootstrap.
type BootstrapDeps struct {
	Runtime  mailbox.Runtime
	Listen   func(network, address string) (net.Listener, error)
	Observer *observe.Observer
	// Refused receives the cluster's refusals of this node.
	Refused *LastRefusal
}

// Bootstrap blocks until this node has joined an existing cluster or has agreed on a new one with
// other nodes, and saves the result in cluster.json. The node must have no user data, unless it is
// a former member (see WasMember). That node does neither, and only says why.
func (m *Machine) Bootstrap(ctx context.Context, f BootstrapConfig, deps BootstrapDeps) error {
	holding := formation.HoldsNothing
	if m.WasMember() {
		holding = formation.HoldsClusterData
	}
	p, founded, err := m.await(ctx, f, deps, holding)
	if err != nil || !founded {
		return err
	}
	p.DeleteData = true
	return m.save(p)
}

// joining returns the part of a join request that follows from the settings.
func (f BootstrapConfig) joining() (Joining, error) {
	_, text, err := net.SplitHostPort(f.Listen)
	if err != nil {
		return Joining{}, err
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return Joining{}, err
	}
	if f.Advertise != "" {
		if _, err := serverAt(1, f.Advertise); err != nil {
			return Joining{}, fmt.Errorf("link-advertise: %w", err)
		}
	}
	q := Joining{Port: port, Listen: f.Listen, advertise: f.Advertise}
	if len(f.Members) > 0 {
		q.listed = listedAs{Node: uint64(f.Position), Address: f.Members[f.Position-1]}
	}
	return q, nil
}

// await runs the bootstrap phase. It returns this node's membership of a new cluster, which is not
// saved yet. The boolean is false if the node has joined an existing cluster instead.
func (m *Machine) await(ctx context.Context, f BootstrapConfig, deps BootstrapDeps, holding formation.Holding) (p formation.Membership, founded bool, _ error) {
	key, err := m.key()
	if err != nil {
		return p, false, err
	}
	joining, err := f.joining()
	if err != nil {
		return p, false, err
	}
	var entry formation.Entry
	if len(f.Members) > 0 {
		entry = formation.EntryOf(f.Members, f.Position)
	}
	host, _, _ := net.SplitHostPort(f.Listen) // joining has checked it
	configured := cmp.Or(f.Advertise, joining.listed.Address)
	explicitHost := configured != "" || (host != "" && !net.ParseIP(host).IsUnspecified())
	if explicitHost {
		f.Own = func() string { return cmp.Or(configured, f.Listen) }
	}
	public := key.Public().String()
	members, err := bootstrap.Wait(ctx,
		bootstrap.Waiting{
			Config: bootstrap.Config{
				Dir: m.Dir, Expect: f.Expect, Entry: entry, Holding: holding,
				Own: formation.Machine{Key: public, Address: f.Own()}, Configured: explicitHost, Port: joining.Port, Known: f.Known,
			},
			Secret: f.Secret, Key: key, Listen: f.Listen,
		},
		bootstrap.Outside{
			Deps:   bootstrap.Deps{Runtime: deps.Runtime, FS: m.FS, Random: m.Random, Log: m.Log, Find: f.Find, Own: f.Own},
			Listen: deps.Listen, Dial: m.Dial, Observer: deps.Observer,
			Enter: func(ctx context.Context, address string) error {
				joining.Address = address
				return deps.Refused.attempt(func() error { return m.join(ctx, joining, f.Secret) })
			},
			Waits: func(waits func() string) { f.Waits(NodeName(public), deps.Refused.explain(waits)) },
		})
	if err != nil || members == nil {
		return p, false, err
	}
	p, err = members.Membership(public)
	p.Listen = f.Listen
	return p, true, err
}

// NodeName derives a node's name on the LAN from a value that is unique to the node.
func NodeName(unique string) string {
	sum := sha256.Sum256([]byte(unique))
	return "cairn-" + hex.EncodeToString(sum[:2])
}

// Bootstrapping reports whether this node is an initial member of a new cluster whose join secret
// may not be stored in the replicated tree yet. FinishBootstrap ends this state.
func (m *Manager) Bootstrapping() bool { return m.bootstrapping.Load() }

// InitialMember reports whether this node has taken part in the bootstrap of its cluster. The raft id
// alone does not tell: an initial member that starts a few seconds after the others gets a new one.
func (m *Manager) InitialMember() (bool, error) {
	if quorum.IncarnationOf(m.ensemble.RaftID()) == 0 {
		return true, nil
	}
	kept, err := bootstrap.Read(m.deps.Machine.FS, m.deps.Machine.Dir)
	return kept.Promised != nil, err
}

// FinishBootstrap writes the join secret and the members' public keys to the replicated tree of a
// new cluster, unless another member has done so. It blocks until they are stored or the ensemble
// closes.
func (m *Manager) FinishBootstrap() {
	if !m.Bootstrapping() {
		return
	}
	ctx := context.Background() // closing the ensemble ends the calls below
	if m.store.Sync(ctx) != nil {
		return // the node has stopped
	}
	err := m.store.Retry(ctx, func() error {
		storeSecret := createSecretOp(*m.cfg.Secret)
		if _, ok := m.storedSecret(); ok {
			if len(m.membership.Keys) > 1 {
				return nil
			}
			// A founder may have had a secret as a standalone node, which no other machine has
			// used.
			storeSecret = jute.Op{Type: jute.OpSetData, Path: secretPath, Data: storeSecret.Data, Version: -1}
		}
		ops := []jute.Op{{Type: znode.OpEnsure, Path: path.Dir(secretPath)}, {Type: znode.OpEnsure, Path: keysPath}, storeSecret}
		for node, key := range m.membership.Keys {
			ops = append(ops, metastore.Upsert(keyPath(strconv.FormatUint(node, 10)), []byte(key))...)
		}
		err := m.store.Write(ctx, append(ops, requireTLSOp())...)
		if errors.Is(err, catalog.ErrNodeExists) {
			err = nil // another member wrote them first
		}
		return err
	})
	if err == nil {
		m.bootstrapping.Store(false)
		err = m.updateMembership(func(p *formation.Membership) { p.Bootstrapping = false })
	}
	if err != nil && !errors.Is(err, ensemble.ErrClosed) {
		m.log.Warn("cannot store the join secret, so no node can join yet; the next start of a node will retry", "error", err)
	}
}

// handleBootstrapStatus responds to a node that is in its bootstrap phase (package bootstrap), or
// that searches for rivals. The response says that this node is already a member of a cluster.
func (m *Manager) handleBootstrapStatus(from net.Addr, request []byte) []byte {
	response, err := m.bootstrapStatus(from, request)
	if err != nil {
		m.log.Warn("cannot respond to a node that is looking for a cluster", "from", from, "error", err)
		return nil
	}
	return response
}

func (m *Manager) bootstrapStatus(from net.Addr, request []byte) ([]byte, error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		return nil, err
	}
	var q formation.Status
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, fmt.Errorf("invalid bootstrap status: %w", err)
	}
	address := net.JoinHostPort(host, strconv.Itoa(q.Port))
	if q.Check() == nil {
		m.classify(cmp.Or(q.At, address), q)
	}
	return m.ownStatus(address)
}

// ownStatus encodes this member's status for the machine at an address.
func (m *Manager) ownStatus(to string) ([]byte, error) {
	kept, err := bootstrap.Read(m.deps.Machine.FS, m.deps.Machine.Dir)
	if err != nil {
		return nil, err
	}
	return json.Marshal(formation.Status{
		Kept: kept, Key: m.cfg.Key.Public().String(), Port: m.ownServer().PeerPort, Member: true, Serves: m.ensemble.Status().Serving,
		Cluster: m.EnsembleID(), You: to,
	})
}
