package node

import (
	"fmt"
	"io"
	"net"

	"cairn/engine/control/bind"
	"cairn/engine/control/claim"
	"cairn/engine/control/clustertime"
	"cairn/engine/control/floor"
	"cairn/engine/control/linkguard"
	"cairn/engine/control/transport"
	"cairn/engine/ensemble"
	"cairn/engine/link"
	"cairn/platform/descriptors"
	"cairn/platform/listen"
)

// Link is the transport between nodes. The production implementation is link.Link, which documents
// the methods. The simulation has its own.
type Link interface {
	Handle(p link.Protocol, h link.Handler)
	// Listener returns the listener for other nodes, or nil if the implementation needs none.
	Listener() *listen.Listener
	Start()
	SetPeers(peers link.Peers)
	SetEnsemble(id string)
	SetKeys(keys link.Keys)
	HandleJoining(j link.Joining)
	KeyRejected() bool
	Doubled() bool
	Send(p link.Protocol, to uint64, message []byte, urgent bool)
	Stream(p link.Protocol, to uint64, head []byte, size int64, r io.Reader) error
	Request(p link.Protocol, to uint64, request []byte) ([]byte, error)
	Open(p link.Protocol, to uint64) (net.Conn, error)
	Close() error
}

// checkPeers fails if a running node of the cluster is too old for this release. It must run before
// the first write to the data directory.
func (n *Node) checkPeers() error {
	// Older releases leave the floor's file in place after a downgrade.
	joined := floor.HasJoined(n.deps.FS, n.cfg.Data) && !clustertime.SavedByOlderRelease(n.deps.FS, n.cfg.Data)
	if n.deps.Link != nil || joined {
		return nil
	}
	if n.cfg.Ensemble == nil && n.cfg.zooCfg() != nil {
		return nil
	}
	cfg, keys := n.machine().StoredPeers(n.cfg.Ensemble)
	return floor.CheckPeers(floor.Check{Link: cfg, Keys: keys, Dial: n.deps.Dial, OnTrial: n.deps.UpdateKept != nil})
}

// openLink creates the transport between nodes and opens its listener. No messages flow until
// startLink.
func (n *Node) openLink() error {
	e := n.cfg.Ensemble
	if e == nil {
		return nil
	}
	if err := n.securitySettings().CheckJoined(); err != nil {
		return err
	}
	bounds := n.ensembleConfig().Limits
	peers := e.Peers
	if n.membership.Membership.Copy {
		// A node on a cloned disk has the original node's key, so it must not connect to other
		// nodes.
		peers = nil
	}
	l, err := n.newLink(link.Config{
		NodeID: e.NodeID, Cluster: e.Cluster, Listen: e.Listen, Peers: peers, Key: &n.key,
		MessageBytesMax: ensemble.MessageBytesMax(bounds), StreamBytesMax: 2 * bounds.TreeBytesMax,
		QueueMax: 4 * bounds.ProposalsMax, QueueBytesMax: 2 * bounds.RaftInflightMax * int(bounds.RaftMessageBytesMax),
	})
	if err != nil {
		return err
	}
	n.link, n.pipes = l, transport.NewPipes(l)
	n.raft = transport.NewRaft(l, func(request []byte) []byte {
		if response := n.time.HandlePeerRequest(request); response != nil {
			return response
		}
		if response := n.disks.HandlePeerRequest(request); response != nil {
			return response
		}
		if response := n.security.HandlePeerRequest(request); response != nil || !n.started.Load() { // n.health may not be set yet
			return response
		}
		return n.health.HandlePeerRequest(request)
	})
	if n.cfg.Kafka != nil {
		n.brokers = transport.NewBrokers(l, n.deps.Observer.Log)
	}
	n.onClose("link", func() error {
		n.disks.Detach()
		err := l.Close()
		n.raft.Wait()
		if n.brokers != nil {
			n.brokers.Wait()
		}
		return err
	})
	if n.linkListener = l.Listener(); n.linkListener == nil {
		return nil
	}
	return n.binder().OpenEarly(n.linkListener)
}

func (n *Node) newLink(cfg link.Config) (Link, error) {
	if n.deps.Link != nil {
		return n.deps.Link(cfg)
	}
	listen := func(network, address string) (net.Listener, error) {
		l, err := n.binder().Listen(network, address)
		if err != nil {
			return nil, fmt.Errorf("listen for other nodes on %s, the address of node %d: %w", address, cfg.NodeID, err)
		}
		return l, nil
	}
	n.floor = floor.NewGuard(n.deps.FS, n.cfg.Data, n.deps.Observer.Log)
	return link.New(cfg, link.Deps{Listen: listen, Dial: n.deps.Dial, Observer: n.deps.Observer, Floor: n.floor})
}

// startLink starts exchanging messages with other nodes. It must run after openAccounts, because
// the listener for other nodes also accepts requests to create a user, authenticated by the join
// secret.
func (n *Node) startLink() error {
	if n.link == nil {
		return nil
	}
	if err := n.cluster.Serve(n.accounts, n.security.Admit); err != nil {
		return err
	}
	n.link.Start()
	n.cluster.PublishKey()
	if n.linkListener == nil {
		return nil
	}
	return n.binder().OpenLate(n.linkListener)
}

// openLinkGuard starts watching the links to the other nodes, and the progress of writes.
func (n *Node) openLinkGuard() *linkguard.Guard {
	deps := linkguard.Deps{Runtime: n.deps.Runtime, Log: n.deps.Observer.Log, Ensemble: n.ensemble, Probes: n.raft.Probes(), Roles: n.disks}
	if n.broker != nil {
		deps.Starved, deps.Catalog = n.broker.Starved, n.broker.Catalog
	}
	if n.linkListener != nil {
		deps.Exhausted = descriptors.Exhausted
	}
	g := linkguard.Open(deps)
	n.onClose("link guard", g.Close)
	return g
}

// openClaims must run before the client listeners open. A zoo.cfg says by itself that a node is alone.
func (n *Node) openClaims() error {
	if n.cfg.Ensemble == nil && n.cfg.zooCfg() == nil {
		n.claims = claim.New(n.deps.FindClaim, n.deps.Observer.Log)
	}
	return nil
}

// binder returns the helper that opens the listeners whose address an ensemble reconfiguration can
// change: the listener for other nodes, and the ZooKeeper ports.
func (n *Node) binder() bind.Binder {
	return bind.Binder{
		Movable:    n.cfg.Ensemble != nil && !n.cfg.Ensemble.Static,
		ListenWait: n.claims.Wrap(n.deps.Listen), ListenNow: n.claims.Wrap(n.deps.ListenNow), Log: n.deps.Observer.Log,
	}
}
