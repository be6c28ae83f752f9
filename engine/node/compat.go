package node

import (
	"context"

	"cairn/engine/control/accounts"
	"cairn/engine/control/cluster"
	"cairn/engine/control/endpoints"
	"cairn/engine/control/health"
	"cairn/engine/control/local"
	"cairn/platform/discovery"
	"cairn/platform/identity"
)

// This file exports the parts of the internal packages that belong to this package's released API.

type (
	// BootstrapConfig configures the bootstrap phase, in which a new node finds or creates a cluster. See
	// [Form].
	BootstrapConfig = cluster.BootstrapConfig
	// Dial opens a network connection, like net.Dialer.DialContext.
	Dial = cluster.Dial

	// Joining is the request body of POST /cluster/join.
	Joining = cluster.Joining
	// Condition is one node's status summary in the response to GET /cluster/nodes.
	Condition = health.Condition

	// UserChange is the request body of the POST routes under /users.
	UserChange = accounts.UserChange

	// Listeners is the response to GET /listeners.
	Listeners = endpoints.Listeners
	// KafkaListener describes one Kafka listener in Listeners.
	KafkaListener = endpoints.KafkaListener
	// ZooKeeperListener describes the ZooKeeper listener in Listeners.
	ZooKeeperListener = endpoints.ZooKeeperListener

	// Nearby is the response to GET /local on the Unix socket.
	Nearby = local.Nearby
)

// Routes that exist only on the Unix socket.
const (
	Local          = local.Path          // reports whether the TCP ports require a login (see Nearby)
	LocalKafka     = local.KafkaPath     // followed by a node ID, or by 0 for this node
	LocalZooKeeper = local.ZooKeeperPath // upgrades the connection to the ZooKeeper protocol
)

// The DNS-SD service types that a node announces, and the keys in their TXT records.
const (
	ServiceNode      = endpoints.ServiceNode
	ServiceKafka     = endpoints.ServiceKafka
	ServiceZooKeeper = endpoints.ServiceZooKeeper

	TextJoin    = endpoints.TextJoin // the fingerprint of the join secret
	TextNode    = endpoints.TextNode // the node ID
	TextMembers = endpoints.TextMembers
	TextLogin   = endpoints.TextLogin   // Kafka's security protocol, unless it is PLAINTEXT
	TextCluster = endpoints.TextCluster // the first ClusterDigits digits of the ensemble ID

	ClusterDigits = endpoints.ClusterDigits
)

// CreateUser creates a user in a remote cluster, authenticated by the join secret. It returns the
// cluster's CA certificate in PEM format.
func CreateUser(ctx context.Context, dial Dial, address string, s identity.Secret, q UserChange) (string, error) {
	return cluster.CreateUser(ctx, dial, address, s, q)
}

// SetPassword is like CreateUser, but changes the password of an existing user.
func SetPassword(ctx context.Context, dial Dial, address string, s identity.Secret, q UserChange) (string, error) {
	return cluster.SetPassword(ctx, dial, address, s, q)
}

// Authority returns the CA certificate of a remote cluster in PEM format, authenticated by the join
// secret.
func Authority(ctx context.Context, dial Dial, address string, s identity.Secret) (string, error) {
	return cluster.FetchCA(ctx, dial, address, s)
}

// Waiting returns the mDNS announcements of a node that has no cluster yet. The port argument is
// the port on which that node listens for other nodes.
func Waiting(name string, port int, s identity.Secret) []discovery.Service {
	return endpoints.BootstrapAnnouncements(name, port, s)
}

// Presence returns the node's name on the LAN and its mDNS announcements. Listeners that are bound
// to loopback are left out, and a node that is configured by a zoo.cfg announces nothing.
func (n *Node) Presence() (name string, services []discovery.Service) {
	return n.endpoints.Announcements()
}

// AcquireRestartLock blocks until this node may restart, by acquiring the cluster-wide lock that makes nodes
// restart one at a time. If the context ends first, AcquireRestartLock returns the context's cause. The say
// callback is called whenever the reason for waiting changes.
func (n *Node) AcquireRestartLock(ctx context.Context, report func(why string)) error {
	return n.restartLock().Acquire(ctx, report)
}

// ReleaseRestartLock releases the lock of a rolling restart once this node is ready and all its replicas are in
// sync. It returns early if this node does not hold the lock, if the lock expires, or if the context
// ends.
func (n *Node) ReleaseRestartLock(ctx context.Context) { n.restartLock().Release(ctx) }
