// Package control is the layer that makes a cluster of the four servers: it decides who is a
// member, what clients may do, and whether a node is healthy. It has no code of its own. Each
// package owns its state and gets its dependencies from node. None knows a service.
//
// Membership:
//
//	bootstrap            the phase of a node that has no cluster yet
//	bootstrap/formation  members and their addresses; the bootstrap protocol; pure
//	cluster              bootstrap, join, drain, eviction, keys, addresses, clones, second clusters
//	claim                keeps an unused node from serving at the address of a cluster's member
//	advertised           notices that an advertised Kafka address leads to another broker
//	features             tracks and records the features that the members support
//	floor                refuses running nodes that are older than the previous release
//	restart              the lock of a rolling restart
//	rollout              the order of a rolling upgrade; pure
//	clustertime          the cluster's time, which all timestamps and all expiry use
//	builddate            checks wall-clock times against the binary's date
//
// Security and listeners:
//
//	accounts   stores users, delegation tokens and the CA
//	security   the security policy, inherited access and first credentials; checks joining nodes
//	listener   the listeners of services: TLS, logins and the security policy
//	bind       opens listeners that a reconfiguration can move
//	local      the Unix socket
//	endpoints  /listeners, settings for client libraries, and the mDNS announcements
//	rescue     TLS and logins for a machine without a working cluster
//
// Health:
//
//	health     /healthz, /readyz, /doctor, /metrics and the summary of each node
//	doctor     turns facts about a node into findings for the operator; pure
//	hostmon    samples the machine; reduces the load, and paces commits to spare flash
//	diskguard  detects a stalled disk, and moves the node's roles to other nodes
//	linkguard  detects faulty links and stalled writes; decides which node withdraws
//
// Administration, and the adapters between the servers:
//
//	admin       the status routes outside /api/v1, and ZooKeeper's /commands
//	backup      full backup and restore of a running cluster
//	metastore   cairn's own state in the tree; the broker's adapter to the ensemble
//	transport   connects the ensemble and the broker to the link
//	zkservice   ZooKeeper's client listeners, their TLS keys, and the server
//	zkconfig    applies zoo.cfg to the ensemble and the server
//	brokerconn  requests to this cluster's brokers, with a reused response buffer
//	privatelog  a replicated log that one service on its leader appends to and trims
//	httpjson    helpers for JSON routes
//
// # Owners
//
//	state                           owner            others read it through
//	disk stalls, withdrawn roles    diskguard.Guard  Stalls
//	faulty links, stalled writes    linkguard.Guard  Facts
//	promises made during bootstrap  bootstrap.Phase  -
//
// The sections below refer to code as file:function, with paths relative to this folder, to engine
// or to engine/broker.
//
// # Bootstrapping a cluster
//
//  1. A node that has a join secret but no cluster waits (cluster/bootstrap.go:Bootstrap,
//     package bootstrap). It searches for other nodes on the LAN and at the configured addresses,
//     and exchanges its status with them.
//  2. The nodes agree on a set of initial members, or on an existing cluster to join
//     (bootstrap/formation/bootstrap.go). When a node promises to support a set, it saves that
//     promise in formation.json before it tells the other nodes.
//  3. The node saves its membership in cluster.json and starts. Once there is a leader, the join
//     secret and the members' keys are written to the tree
//     (cluster/bootstrap.go:FinishBootstrap).
//
// A node with user data takes part while it serves as a standalone node (cluster/founder.go:Found).
// It never joins, but may become the only initial member (bootstrap/formation/founder.go).
//
// # Changing a node's address
//
//  1. A node with a key publishes its addresses in the tree, and the other nodes try all of them
//     (cluster/addresses.go:publishAddresses).
//  2. A node without a leader searches the LAN for the other nodes, and authenticates them by their
//     keys.
//  3. A node that has lost its configured address replaces that address in the ensemble's
//     configuration (cluster/addresses.go:replaceLostAddress).
//
// # Detecting an unhealthy node
//
// None of these rules affects safety, which rests on raft terms and leader epochs.
//
//  1. Lease. The raft leader ends the session of a node that stops responding, and with it the
//     broker's registration. That node steps down by its own timer (ensemble/lease.go), and sends
//     its clients elsewhere. All timeouts grow while nodes are slow (ensemble/pace.go).
//  2. ISR lag. As in Kafka, a leader removes a follower that lags for 30 s from the ISR.
//  3. Suspension. Leaders measure how long each replica takes to store records (broker/delays).
//     The controller suspends a node that is persistently late (controller/plan_suspend.go).
//  4. Withdrawal (diskguard). A node gives up all roles if the others can replace it, and its
//     disk has stalled or is full, it commits nothing, or the probes blame it for a faulty link
//     (linkguard).
//
// Leases and suspension cannot replace the probes. Both ends of a link between two followers keep
// their leases, and a suspended node's connectors and MQTT clients would still need that link.
//
// A replica that has left the ISR may still be elected until its leader commits without it
// (controller/held.go).
//
// # Changing the security policy
//
//  1. The node that receives the request asks every node for its settings and for the clients that
//     the new policy would refuse (security/change.go:check).
//  2. It makes the nodes authenticate each other, and writes the policy to /cairn/security.
//  3. Every node publishes the policy to its servers (security/service.go:follow), which
//     check each request against it (kafkaserver/policy.go:checkPolicy).
//  4. Every node closes the forbidden connections and saves a copy of the policy
//     (security/service.go:apply).
//
// # Serving a local program
//
//  1. The program opens the Unix socket, which is restricted to root and the group cairn
//     (platform/unixsocket).
//  2. The HTTP server treats the program as an admin, without a login. On request, it upgrades the
//     connection to the Kafka or the ZooKeeper protocol (local/socket.go:Open).
//  3. A Kafka client must talk to the leader of each partition. The node forwards a connection for
//     another broker over the link (local/socket.go:routeKafka), and that broker also
//     treats it as an admin's.
//
// # Backing up and restoring a cluster
//
//  1. The node that gets the request is a Kafka client of every broker, on the same kind of
//     connection as a client of the Unix socket.
//  2. For a backup, the brokers delay transaction commits (kafkaserver/backup.go:pauseCommits)
//     while the node reads all offsets (backup/point.go:takePoint). The node then streams the
//     committed records below those offsets (backup/committed.go:copyCommitted).
//  3. For a restore, a znode makes the brokers refuse clients
//     (kafkaserver/restore.go:refusedByRestore). Each leader appends the records at their original
//     offsets (replica/restore.go:prepareRestored), and replicates them as usual.
//  4. The last write to the tree restores the CA and the security policy, and deletes that znode.
//
// Package backup lists all steps.
//
// # Stopping a node
//
//  1. The controller moves the leadership of the node's partitions to other nodes, and removes the
//     node from the ISRs (registration/leave.go:Leave).
//  2. The listeners close after the requests in progress have been answered.
//  3. The node transfers the leadership of the ensemble (metastore/members.go:Resign).
//  4. Closing the link ends the broker's registration.
package control
