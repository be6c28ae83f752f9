// Package engine contains the packages of one cairn node, and has no code of its own. Read this
// page first. It maps the packages, says who owns each piece of state, follows each kind of request
// through the code, and ends with a glossary.
//
// # Packages
//
// A node has two main parts, and neither imports the other:
//
//   - The ensemble implements ZooKeeper: a tree of znodes that is replicated with raft.
//   - The broker implements Kafka, and keeps its metadata in that replicated tree.
//
// Package node assembles both, together with the control plane and the services. In the lists
// below, "pure" means that a package does no I/O and reads no clock.
//
// The node as a whole:
//
//	node                    starts the components in order and stops them in reverse; wiring only
//	datadir                 the data directory, and the node's identity in box.toml
//	link                    connections between nodes, with one handler per protocol
//	console                 the HTTP and HTTPS server: limits, authentication, authorization
//	lobby                   the bootstrap phase of a node that has no cluster yet
//	formation               cluster membership and addresses; the bootstrap protocol; pure
//	rollout                 the order of a rolling upgrade; pure
//	doctor                  turns facts about a node into findings for the operator; pure
//	strain                  resource pressure: disk, memory, temperature, flash wear; pure
//	access                  users, roles and password authentication; pure
//	access/acl              Kafka's ACL rules; pure
//	access/authority        the cluster's CA, and the mapping of certificates to users; pure
//	access/bearer           OAuth bearer tokens (JWT)
//	access/quota            Kafka's client quotas
//	limits                  every resource limit, by name; pure
//	internal/feature        the features of releases, and the check that all nodes support one; pure
//	ordered                 an immutable sorted map, from which snapshots are built; pure
//	invariant               assertions; pure
//	sim                     deterministic simulation of a cluster, with faults; for tests only
//	sim/history             checks the histories that simulated clients observed; pure
//
// What the node shares with the command line and other clients:
//
//	api                     JSON bodies of /api/v1; pure
//	api/backoff             the delays between retries, and waits that end with their context
//	api/client              the Go client of /api/v1; api/example uses it
//	api/fleet               the reports of sites: their format, their topics and the states they imply
//	api/fleet/order         the format of signed orders, of their replies and of their files
//	api/kafkaadmin          shared admin requests, groups' lag, the replica planner, transactions
//	api/quantity            parses durations, sizes and times in flags, settings and requests; pure
//	api/kafkaread           reads ranges of partitions, and their offsets, from the leaders
//	api/periodquery         the query for the offsets that can hold a period's records; pure
//	api/recordfmt           the lossless JSON and CSV formats of exported records; pure
//	api/retry               which requests are repeated during an election, and for how long
//	api/schemafmt           Avro, Protobuf and JSON Schema: parsing, decoding and encoding; pure
//	api/sitefile            parses and formats site files, and sends them to a node
//	api/spelling            suggests the name that a mistyped one may stand for; pure
//	api/stephelp            describes the types of a transform's steps, for help; pure
//	api/summaryfmt          the lines of a summary's stream; pure
//	api/timefield           parses the times in records' fields; the days and shifts of a zone; pure
//
// The control plane, in internal/control. Each package owns its state and gets its dependencies
// from node:
//
//	control/metastore       cairn's own state in the tree; the broker's adapter to the ensemble
//	control/features        tracks and records the members' features, for that check
//	control/cluster         bootstrap, join, drain, eviction, node keys, addresses, cloned disks
//	control/claim           keeps an unused node from serving at the address of a cluster's member
//	control/accounts        storage and HTTP routes for users, delegation tokens and the CA
//	control/security        stores and changes the security policy; checks joining nodes
//	control/backup          full backup and restore of a running cluster
//	  backup/ownstate       the part for cairn's own znodes: users, ACLs, the CA, services' state
//	control/brokerconn      requests to this cluster's brokers, with a reused response buffer
//	control/health          /healthz, /readyz, /doctor, /metrics and the summary of each node
//	control/hostmon         samples the machine; reduces the load, and paces commits to spare flash
//	control/diskguard       detects a stalled disk, and moves the node's roles to other nodes
//	control/linkguard       detects faulty links and stalled writes; decides which node withdraws
//	control/endpoints       /listeners and the mDNS announcements
//	control/listener        the listeners of services: TLS, logins and the security policy
//	control/privatelog      a replicated log that one service on its leader appends to and trims
//	control/admin           /cluster, /rebalance, /scrub and ZooKeeper's /commands
//	control/rescue          TLS and logins for a machine without a working cluster
//	control/restart         the lock of a rolling restart
//	control/local           the Unix socket
//	control/zkservice       ZooKeeper's client listeners, their TLS keys, and the server
//	control/zkconfig        applies zoo.cfg to the ensemble and the server
//	control/transport       connects the ensemble and the broker to the link
//	control/bind            opens listeners that a reconfiguration can move
//	control/httpjson        helpers for JSON routes
//	control/clustertime     the cluster's time, which all timestamps and all expiry use
//	  clustertime/agreement decides that time, and what counts as age; pure
//	control/builddate       checks wall-clock times against the binary's date
//
// The kit for services, in internal/servicekit. It imports no feature:
//
//	servicekit/service      the contract: what a service gets, and what it returns
//	servicekit/offer        how a service uses another one without importing it; pure
//	servicekit/api          /api/v1: the route table, sessions, validation, errors, OpenAPI
//	servicekit/host         clients inside the node that act as a principal
//	servicekit/settings     describes and validates a resource's settings, and masks secrets; pure
//	servicekit/outbound     TLS, proxies and the HTTP client for remote systems
//	servicekit/traffic      counts a link's bytes, and limits them per second and per month
//	servicekit/kafkaclient  single requests to an untrusted cluster over a slow, metered link
//	servicekit/kafkaimport  reads a running Kafka and its ZooKeeper into a full backup
//	servicekit/remotekafka  the settings and the login for another Kafka cluster
//	servicekit/localtopic   creates and describes the topics that services write to
//	servicekit/records      reads, searches, exports and produces records in bounded memory
//	servicekit/holder       maintains connectors' retention holds; reports backlogs and losses
//	servicekit/expiry       when an unacknowledged incident is no longer shown
//	servicekit/lookup       how services find schemas
//	servicekit/resource     the contract of a site file's kind of resource, and the planner; pure
//	servicekit/table        a service's typed rows in the tree, with their backup and site-file kind
//	servicekit/logline      the headers of a log entry, and the filter on them; pure
//	servicekit/logtap       the latest lines of the node's own log, for the connector node-log
//	servicekit/diagnoses    the findings of this node and of the others
//	servicekit/shutdowns    the nodes that have shut down gracefully, in memory
//
// The services. A new feature is one folder here, with its routes, site-file kinds and findings, and
// one line in services/list.go. The main ones are:
//
//	internal/services       the list of services; opens them and connects them to the node
//	  services/ui           the web console at /ui/: the embedded bundle, and its source in _web
//	  services/nodeapi      the routes for the cluster, its nodes and its users
//	    nodeapi/history     the main metrics of the last 24 hours, in memory
//	    nodeapi/reach       tries a connection step by step
//	    nodeapi/resolved    the problems that have ended in the last seven days
//	  services/adoption     adds an unclaimed machine with the image to the cluster
//	  services/encryption   enrols and revokes the keys with which machines unlock each other
//	  services/adminapi     the routes for the security policy, the CA, the scrub and backups
//	  services/kafkaapi     the routes for topics, records, groups, ACLs and quotas
//	    kafkaapi/lag        the lag of consumer groups over the last 24 hours, in memory
//	    kafkaapi/summary    exact counts, sums and means by interval and group; pure
//	  services/znodeapi     the routes for znodes
//	  services/audit        audit trails: Merkle trees, checkpoints and their znodes; pure
//	    audit/auditor       hashes audited topics, and stores and publishes their checkpoints
//	    audit/auditapi      the service: its routes, its findings and its backup
//	  services/site         the cluster's site name
//	  services/floatingip   keeps one IP address on a working node
//	  services/notify       sends findings to webhooks, without a quorum or a disk
//	    notify/alert        when a finding opens and resolves, and which node sends it; pure
//	    notify/outbox       which events share a message, and when it is sent; pure
//	    notify/target       a target's settings, znode, messages and requests
//	  services/sitefile     exports, compares and applies the site file; reports drift
//	    sitefile/kinds      the kinds topic, acl, quota and user
//	  services/schemas      the schema registry: wiring, findings and metrics
//	    schemas/subjects    the registry's state, records and rules; pure
//	    schemas/compat      compatibility of Avro, Protobuf and JSON Schema; pure
//	    schemas/canonical   the normal forms of schemas, and the printer of .proto files; pure
//	    schemas/store       reads the registry's topic, and appends to it conditionally
//	    schemas/registry    the operations, with rights and mirroring
//	    schemas/rest        the REST API for serializers
//	    schemas/schemaapi   the routes in /api/v1
//	    schemas/schemakinds the tables of the site file
//	  services/queues       the findings about share groups
//	  services/support      the support bundle
//	  services/updates      rolling upgrades of the image, driven by the ensemble's leader
//	  services/fleet        fleet health and orders: wiring and routes
//	    fleet/link          the settings with which a site reaches its centre
//	    fleet/reporter      a site's reports, sent from memory
//	    fleet/centreclient  a site's requests to its centre
//	    fleet/orders        verifies, stores and runs a site's orders
//	    fleet/trial         the steps in which an ordered site file is tried, kept or reverted
//	    fleet/centre        the states of the sites that report here, as findings and metrics
//	  services/mqtt         the MQTT server: wiring, metrics, findings, retained messages in backups
//	    mqtt/topic          topic names, filters and their indexes; pure
//	    mqtt/packet         the wire format of MQTT 3.1, 3.1.1 and 5; pure
//	    mqtt/state          sessions, queues and retained messages, and their log records; pure
//	    mqtt/devicetest     model clients for simulations; for tests only
//	    mqtt/hub            the protocol's state machine, on the leader of the private log; pure
//	    mqtt/server         runs the hub, forwards clients to it, and has the Go API
//	    mqtt/rights         what a client may publish and receive
//	    mqtt/acls           stores MQTT ACLs: routes, the site file and backups
//	    mqtt/gateway        the listeners: WebSocket, logins and their findings
//	    mqtt/mqttapi        the routes for status, clients and messages
//	    mqtt/importapi      the routes that import users and retained messages from Mosquitto
//	  services/mqttconnect  the connector types mqtt-source, mqtt-sink and mqtt-bridge
//	    mqttconnect/mqttclient one connection in MQTT 3.1.1 or 5, in bounded memory
//	    mqttconnect/recording the service: offers the types, creates the default source, removes old feeds
//	  services/connect      the connector runtime: placement, fencing, restarts, status
//	    connect/connectors  the service that runs connectors and transforms
//	    connect/connectapi  the routes for connectors
//	    connect/connectrest Kafka Connect's REST API at /connect
//	    connect/connectkinds the site file's kinds for connectors, transforms and models
//	    connect/task        the contract of a connector type, and the parts that types share
//	    connect/ledger      a task's incidents, their expiry, and the rules for common findings
//	    connect/governor    admits tasks and child processes by the memory that is free
//	    connect/stored      the znodes of connectors, and their backup
//	    connect/builtin     the list of connector types
//	    connect/reader      reads topics for uplinks, sinks and transforms, and repairs positions
//	    connect/sink        makes batches for a type that delivers at least once, and keeps positions
//	    connect/dispatch    sends a sink's batches: retries, splits and dead letters
//	    connect/peer        the state of a remote server; the rule for failed requests
//	    connect/backups     the type backup: its schedule, its checks of the target, its findings
//	    connect/httpsink    the type http-sink
//	    connect/uplink      the types uplink and downlink
//	    connect/align       finds where an uplink continues in a restored target; pure
//	    connect/translate   replaces the schema IDs in the records of a link
//	    connect/delivery    writes to Kafka exactly once, as an idempotent producer that is stored
//	    connect/syslog      the type syslog: UDP, TCP, TLS and RELP
//	    connect/journal     the type journal, which runs journalctl
//	    connect/files       the type file: follows log files through their rotation
//	    connect/nodelog     the type node-log
//	    connect/collect     what these four types share
//	    connect/connecttest runs connectors on real nodes; for tests only
//	    connect/transform   transforms: exactly-once sessions, rights, previews
//	      transform/child   runs the steps in a child process with limits
//	      transform/models  stores models in a compacted topic
//	      transform/steps   the steps file, and the pipeline that runs it on a partition; pure
//	      transform/onnx    evaluates small ONNX models; pure
//	      transform/inference posts requests of the Open Inference Protocol
//	      transform/transformapi the routes for transforms and models
//
// The ensemble:
//
//	ensemble                the raft loop: writes, linearizable reads, sessions, watches, snapshots
//	ensemble/jute           ZooKeeper's wire format; pure
//	ensemble/znode          the tree, as a deterministic state machine; pure
//	ensemble/quorum         the configuration, the roster of raft IDs, the next safe change; pure
//	ensemble/membership     carries out membership changes, including joins with an empty disk
//	ensemble/keeper         the leader's expiry of sessions, containers and TTL znodes; pure
//	ensemble/repair         repairs a tree from other nodes, a backup or a single disk; pure
//	ensemble/raftlog        raft entries and snapshots on disk
//	ensemble/zkdata         reads and writes ZooKeeper's snapshots and transaction logs; pure
//	ensemble/carry          import and export: backup files, and conversion of ZooKeeper's data
//	ensemble/spool          backup and restore of a running ensemble
//	ensemble/zkserver       the server for ZooKeeper clients (port 2181)
//	  zkserver/zkadmin      four-letter words and AdminServer commands
//	  zkserver/zoocfg       parses zoo.cfg
//
// The broker:
//
//	broker                  assembles one broker: startup, listeners, shutdown
//	  internal/logdirs      opens the log directories, and tracks their failures and free space
//	  internal/registration the broker's znode and epoch; controlled shutdown
//	  internal/delays       decides whether one broker delays commits more than its peers; pure
//	  internal/rounds       the shared timing of small appends on slow storage
//	  internal/coordination connects the two coordinators to the metadata and to other brokers
//	  internal/shareserver  share groups: their APIs, sessions, deliveries and dead letters
//	  internal/share        the delivery state of a share group's records in one partition; pure
//	  internal/sharegroup   the coordinator's state machine for share groups; pure
//	  internal/forward      routes requests to the active controller
//	  internal/diskspace    inspects the devices of the log directories
//	  internal/listenerkeys a Kafka listener's key store and trust store, reloaded on change
//	broker/kafkaserver      the server for Kafka clients (port 9092), with one file per API
//	broker/wire             validates request frames before they are decoded; pure
//	broker/batch            Kafka's record batch format; pure
//	broker/seglog           a partition's log on disk
//	broker/compact          log compaction
//	broker/partition        a partition's logic: producers, epochs, high watermark, ISR; pure
//	broker/replica          runs the leader and follower replicas on event loops (shards)
//	broker/fetcher          replicates from the leaders, and reports durable offsets to them
//	broker/remote           sends the fetcher's requests in the Kafka protocol
//	broker/peer             requests between brokers, over the link
//	broker/trim             makes DeleteRecords wait for the replicas
//	broker/topics           the log directories: opens, leads, retains and deletes partitions
//	broker/catalog          the metadata under /cairn/kafka, as immutable snapshots; pure
//	                        (catalog/internaltopics.go is the table of internal topics)
//	broker/controller       the cluster controller, which runs on the raft leader's node
//	broker/settings         every Kafka setting, with its default and its effect
//	broker/group            the state machine of consumer groups; pure
//	broker/group/assign     server-side partition assignors; pure
//	broker/txn              the state machine of transactions; pure
//	broker/coordinator      the group coordinator and the transaction coordinator
//
// The libraries in internal/storage and internal/auth, which the two servers may also import:
//
//	storage/ownership       refuses the directories of Apache Kafka and of other clusters
//	storage/archive         the file format of full backups
//	storage/series          scheduled backups: their format, and how to verify, prune and read them
//	storage/objects         stores the objects of scheduled backups in a directory
//	storage/bucket          stores them in an S3 bucket
//	storage/budget          one memory limit per node for producer, transaction and group state
//	storage/lineage         which offsets a restored topic shares with earlier topics; pure
//	storage/hold            retention holds: what they cover, and how losses are counted; pure
//	storage/keyindex        a partition's index of keys, and the conditions of appends
//	storage/journal         the files of a log directory's commit journal, and the pacing of commits
//	storage/scrub           periodically verifies all files, at a limited rate
//	storage/logrepair       repairs a partition's log in place, from the other replicas
//	storage/smallfile       small files with a checksummed copy
//	storage/quarantine      saves copies of corrupt files before they are repaired
//	storage/damage          reports of corrupt files; pure
//	storage/bitflip         locates a single flipped bit from a CRC; pure
//	auth/oauth              downloads the keys that verify a Kafka listener's access tokens
//	auth/policy             the security policy, and the comparison of nodes' settings; pure
//	internal/plural         plurals in messages; pure
//	internal/nodetest       a cluster of real nodes in one process; for tests only
//	internal/scripttest     runs the scripts in testdata; for tests only
//	scripttest/disktest     checks the order and the failures of syncs and renames; for tests only
//	platform/timetest       a network for virtual time, and CPU costs; for tests only
//
// The packages under platform abstract the operating system and know nothing of the engine. The
// most used are vfs (files), door (listeners), mailbox (event loops), syncer (fsync), clock and
// observe (logs and metrics). platform/appliance runs a machine on which cairn is the only program.
// Every TLS handshake and password check of a client goes through platform/admission.
//
// Imports point in one direction only:
//
//	cmd → node → services → control → broker, ensemble → storage, auth → platform
//
// layers_test.go enforces this by folder. architecture_test.go has the bans within a layer, each
// with its reason. hubs_test.go forbids new parts that point to their owner. semantics_test.go
// lists ZooKeeper's rules by number, and checks that each has a test.
//
// # Owners
//
// Most mutable state has one owner: an event loop with a mailbox and a Step function. Other code
// sends the owner a message, or reads an immutable snapshot that the owner has published.
//
//	state                            owner                     others read it through
//	znodes, watches, sessions        ensemble.Ensemble         View, under a read lock
//	raft log and snapshots           ensemble.Ensemble         -
//	a partition's state and log      a shard in replica        replica.View
//	log directories, open replicas   topics.Topics             Lookup
//	the controller's decisions       controller.Controller     the znodes
//	the catalog                      the ensemble's goroutine  catalog.Snapshot
//	groups and committed offsets     coordinator.Coordinator   -
//	share sessions, record locks     shareserver.Server        -
//	transactions                     coordinator.Transactions  -
//	MQTT sessions and messages       a runner in mqtt/server   server.Server
//	followed partitions              fetcher.Fetcher           -
//	flushes of one device            syncer.Syncer             -
//	commits of one log directory     seglog's committer        -
//	disk stalls, withdrawn roles     diskguard.Guard           Stalls
//	faulty links, stalled writes     linkguard.Guard           Facts
//	connections between nodes        link.Link                 -
//	promises made during bootstrap   bootstrap.Phase               -
//
// The sections below refer to code as file:function, with paths relative to engine, engine/broker
// or engine/ensemble.
//
// # Producing a batch
//
//  1. kafkaserver reads the request into a pooled buffer. Package wire validates the frame before
//     it is decoded.
//  2. kafkaserver/00_produce.go:handle00Produce checks acks, size and CRC, and passes the batch to
//     the partition's replica.
//  3. replica/append.go:write validates the producer's sequence number, and sets the offset and the
//     leader epoch in place. It writes consecutive batches with one call of seglog/log.go:Append.
//  4. The shard (the event loop that owns the replica) asks for one flush that covers all of these
//     batches (seglog/flush.go:Flush). Up to 32 KiB go to the commit journal, in one write with
//     other partitions (seglog/commit.go:commit). More than that is synced in place by the syncer.
//  5. The end of the flush arrives as a message (replica/shard.go:onFlushed). partition.State
//     advances the high watermark. The shard publishes a new replica.View and completes the waiting
//     requests in order (replica/shard.go:settle).
//
// With acks=all, step 5 also waits for the followers (see "Replication"), and step 3 may wait
// briefly for more small batches (replica/gather.go). In a topic with conditional appends, step 3
// first checks the batch against the key index (replica/keys.go:checkConditions).
//
// # Fetching
//
//  1. kafkaserver/01_fetch.go:readView takes the replica's View, and asks its log for a span (file,
//     position and length) below the high watermark. Older records are verified first
//     (seglog/verify.go).
//  2. platform/sockio sends the header and the span with sendfile. Small spans are copied instead,
//     from a mapping if that part of the file is read often (vfs.Handle.Mapped).
//  3. If there is nothing to send, the request is parked (kafkaserver/01_fetch.go:park). The shard
//     wakes it when the replica's View changes.
//
// # Replication
//
//  1. The fetcher sends each leader one request for all partitions that this node follows there,
//     starting at their log end offsets (replica/copy.go:Position). The request lists only what has
//     changed since the previous one. Out-of-sync replicas use a separate request, so that their
//     catching up does not delay acks=all.
//  2. Package remote sends the request as a Fetch in a fetch session, over the link.
//  3. The leader responds with the records up to its log end offset, or with the point at which the
//     logs diverge (kafkaserver/01_fetch.go:readFollower). It reads only the partitions that have
//     changed (kafkaserver/fetch_changes.go).
//  4. The follower validates and appends the batches (replica/copy.go:copyBatches), or truncates
//     its log (replica/copy.go:truncate). If the leader has purged tombstones or markers that the
//     follower never received, the follower rejects the batches (replica/purge.go), and the replica
//     is copied again from the start (topics/outdated.go). Before it truncates records that may be
//     committed, it causes an election or sets them aside (topics/diverged.go).
//  5. After the flush, the follower publishes its durable offset (replica/copy.go:reportDurable),
//     and the fetcher sends that offset to the leader. Out-of-sync replicas are flushed separately
//     from the others (syncer.Behind).
//  6. The leader advances the high watermark to the lowest durable offset of the in-sync replicas
//     (replica/copy.go:onDurableOffset).
//
// # Judging a node's health
//
// None of these rules affects safety, which rests on raft terms and leader epochs.
//
//  1. Lease. The raft leader ends the session of a node that stops responding, and with it the broker's
//     registration. That node steps down by its own timer (ensemble/lease.go), and sends its clients
//     elsewhere. All timeouts grow while nodes are slow (ensemble/pace.go).
//  2. ISR lag. As in Kafka, a leader removes a follower that lags for 30 s from the ISR.
//  3. Suspension. Leaders measure how long each replica takes to store records (broker/internal/delays).
//     The controller suspends a node that is persistently late (controller/plan_suspend.go).
//  4. Withdrawal (control/diskguard). A node gives up all roles if the others can replace it, and its
//     disk has stalled or is full, it commits nothing, or the probes blame it for a faulty link
//     (control/linkguard).
//
// Leases and suspension cannot replace the probes. Both ends of a link between two followers keep their
// leases, and a suspended node's connectors and MQTT clients would still need that link.
//
// A replica that has left the ISR may still be elected until its leader commits without it
// (controller/held.go).
//
// # Transactions
//
//  1. The producer gets its ID and epoch from the transaction coordinator
//     (kafkaserver/22_init_producer_id.go). The coordinator is on the node that leads the
//     transactional ID's partition of __transaction_state.
//  2. For each request, package txn decides on the state change. The coordinator appends the change
//     to __transaction_state, and responds once the high watermark has passed it
//     (coordinator/transactions.go).
//  3. Before the first write of a transaction to a partition, the partition's leader contacts the
//     coordinator (kafkaserver/txn_join.go:joinTransaction). From Produce version 12 on, this adds
//     the partition to the transaction (KIP-890). An older client sends AddPartitionsToTxn itself,
//     and the leader only verifies that it did.
//  4. The batches are appended as in "Producing a batch". Consumer offsets that are part of the
//     transaction go to __consumer_offsets (kafkaserver/28_txn_offset_commit.go).
//  5. On EndTxn, the coordinator logs PrepareCommit or PrepareAbort, and then responds
//     (kafkaserver/26_end_txn.go). It aborts a transaction by itself after the transaction's
//     timeout.
//  6. The coordinator asks the leader of each partition to append a commit or abort marker
//     (broker/internal/coordination/transactions.go:mark), and retries until all have done so.
//     After a failover, the new coordinator finds the prepare record and sends the markers again.
//  7. A marker ends the transaction in its partition, so that the last stable offset can advance.
//     An abort is also added to the transaction index (replica/append.go:noteMarker).
//  8. A fetch with read_committed stops at the last stable offset, and lists the aborted
//     transactions for the consumer to skip.
//
// # Authenticating a Kafka client
//
//  1. On a SASL listener, only ApiVersions, SaslHandshake and SaslAuthenticate are accepted until
//     the client has authenticated (kafkaserver/login.go:checkAuthenticated).
//  2. Package auth looks up the user under /cairn/secret in the tree, and verifies the password
//     or its proof (access/login.go). After too many failed logins, it rejects the attempt whatever
//     the result (access/loginlimiter.go:settle).
//  3. The connection remembers its principal. When a user is deleted, the server closes that user's
//     connections (kafkaserver/login.go:closeDeletedUsers).
//  4. Each request is authorized by the ACLs and the user's role (kafkaserver/rights.go:judge).
//     Managing other users needs an explicit right (kafkaserver/rights.go:permitsManaging).
//
// # Changing the security policy
//
//  1. The node that receives the request asks every node for its settings and for the clients that
//     the new policy would refuse (control/security/change.go:plan).
//  2. It makes the nodes authenticate each other, and writes the policy to /cairn/security.
//  3. Every node publishes the policy to its servers (control/security/service.go:follow), which
//     check each request against it (kafkaserver/policy.go:checkPolicy).
//  4. Every node closes the forbidden connections and saves a copy of the policy
//     (control/security/service.go:apply).
//
// # Serving a local program
//
//  1. The program opens the Unix socket, which is restricted to root and the group cairn
//     (platform/unixsocket).
//  2. The console treats the program as an admin, without a login. On request, it upgrades the
//     connection to the Kafka or the ZooKeeper protocol (console/upgrade.go:Upgrade).
//  3. A Kafka client must talk to the leader of each partition. The node forwards a connection for
//     another broker over the link (control/local/socket.go:routeKafka), and that broker also
//     treats it as an admin's.
//
// # Changing topics, brokers or settings
//
//  1. The controller writes the change under /cairn/kafka, as in "A ZooKeeper write".
//  2. Every node applies the write, and catalog/project.go:Project builds the next snapshot.
//  3. Package topics opens, leads or deletes replicas to match that snapshot.
//
// # Reassigning a partition
//
//  1. An operator requests the move (controller/plan_reassign.go), or the controller plans it
//     (controller/plan_heal.go, controller/spread.go, controller/weigh.go). The topic's znode then
//     lists the replicas to add and to remove, each with its log directory.
//  2. Package topics creates the new replicas empty. They catch up as in "Replication", subject to
//     the replication throttles.
//  3. The leader adds them to the ISR.
//  4. Once all target replicas are in sync, the controller removes the others. If that removes the
//     leader, it elects a new one (controller/election.go:elect).
//  5. Package topics deletes the replicas that are no longer assigned to its node.
//
// # Deleting records
//
//  1. The leader raises the log start offset and writes a checkpoint
//     (replica/starts.go:onDeleteRecords).
//  2. Followers learn the new offset from the next fetch response. Each deletes records up to that
//     offset, but not beyond its own high watermark (replica/copy.go:followStart).
//  3. The node that received the request waits until the new offset is durable on every replica
//     that is online or could be elected when it returns (broker/trim). It uses metadata that is
//     at least as recent as the deletion. It does not wait for replicas that only an unclean
//     election could choose.
//  4. That node responds to the client.
//
// Two more rules keep deleted records from reappearing. An out-of-sync replica reports no durable
// offset until the leader's log start offset is durable on its own disk. A node that was offline
// reports no durable offset until its leader has responded to it under its new registration.
// Both rules also apply to a follower's request for an election (topics/diverged.go).
//
// # Deleting records for local space
//
//  1. The disk budget selects the oldest segments (topics/retain.go:budget).
//  2. The node lists their replicas in the tree (topics/trimming.go:admit), and the controller elects
//     fuller replicas (controller/trimmed.go:fullest).
//  3. The replicas delete the segments. As leaders, they keep telling their followers the earlier
//     start offset (replica/trimmed.go:SharedStart).
//  4. The node counts the deletions in the list (topics/trimreport.go:report), which doctor reads.
//  5. When there is space, the replicas are copied again (topics/refill.go:stepRefills).
//
// # Compacting a log
//
//  1. Shortly after a write, package topics scans the compacted logs of a directory, and picks the
//     log that most needs compaction (topics/compaction.go:compactScan,
//     compact/examine.go:Examine).
//  2. A compact.Pass reads the keys of the dirty section, and writes new segments next to the old
//     ones. It works in steps, outside the event loops, at a limited rate.
//  3. The shard swaps in each new segment (seglog/replace.go:Replace). Only this step is visible to
//     reads and appends.
//  4. A checkpoint records the offset up to which the log is compacted.
//
// Each replica compacts its log independently.
//
// # Repairing a corrupt log
//
//  1. Corruption is detected by a fetch, the scrub, compaction, a coordinator that loads its state,
//     or the opening of the log (seglog/verify.go, seglog/scrub.go).
//  2. Package topics closes the replica and reports it offline (topics/repair.go). If it was the
//     leader, the controller elects another one.
//  3. Package logrepair fetches the affected batches from the other replicas (broker/intact.go),
//     and rewrites the segment. If no intact copy is available, it waits for offline replicas or
//     records the loss.
//  4. Package topics reopens the replica, which rebuilds its indexes.
//
// # A ZooKeeper write
//
//  1. zkserver decodes the request and passes it to the ensemble.
//  2. A follower forwards the write to the leader over an ordered stream
//     (ensemble/forward.go:forward). The leader sets the timestamp, batches writes
//     (ensemble/gather.go), and proposes them to raft.
//  3. raftlog writes the entries. The syncer flushes the raft log ahead of all other files.
//  4. After the commit, znode/apply.go:Apply validates the write and changes the tree. The write
//     lock is taken once for the whole batch.
//  5. Watch events are queued for their sessions, followed by the response.
//
// If the leader becomes unreachable, the write is held until the next leader's log shows its
// outcome (ensemble/held.go:hold).
//
// # Restoring a tree
//
//  1. The HTTP port receives the file, and reads it completely. A file from ZooKeeper is converted
//     to a backup (ensemble/spool, ensemble/carry).
//  2. The ensemble proposes the backup's frames one by one. Every node stages them next to its tree
//     (znode/staging.go:stage).
//  3. A final entry replaces the clients' znodes with the staged ones, and closes all client
//     sessions (znode/staging.go:swap).
//
// # Backing up and restoring a cluster
//
//  1. The node that gets the request is a Kafka client of every broker, on the same kind of
//     connection as a client of the Unix socket.
//  2. For a backup, the brokers delay transaction commits (kafkaserver/backup.go:pauseCommits) while
//     the node reads all offsets (control/backup/point.go:takePoint). The node then streams the
//     committed records below those offsets (control/backup/committed.go:copyCommitted).
//  3. For a restore, a znode makes the brokers refuse clients
//     (kafkaserver/restore.go:refusedByRestore). Each leader appends the records at their original
//     offsets (replica/restore.go:prepareRestored), and replicates them as usual.
//  4. The last write to the tree restores the CA and the security policy, and deletes that znode.
//
// Package control/backup lists all steps.
//
// # Adding a server to the ensemble
//
//  1. A node with an empty directory asks the other nodes for its membership status
//     (ensemble/membership). It does not take part in raft yet.
//  2. A reconfiguration assigns it a raft ID in the roster (ensemble/quorum). For a member that has
//     lost its disk, the leader assigns a new raft ID by itself.
//  3. The leader adds the node as a learner, and sends it the log or a snapshot.
//  4. When the node has nearly caught up, a raft configuration change makes it a voter. In a
//     cluster that admits nodes automatically, quorum/roles.go decides which nodes vote.
//
// Each ensemble has an ID, and the link connects only nodes with the same ID. So a node whose log
// belongs to another ensemble cannot join. Package control/cluster describes how a new node first
// authenticates with the join secret.
//
// # Bootstrapping a cluster
//
//  1. A node that has a join secret but no cluster waits (control/cluster/bootstrap.go:Bootstrap,
//     package bootstrap). It searches for other nodes on the LAN and at the configured addresses, and
//     exchanges its status with them.
//  2. The nodes agree on a set of initial members, or on an existing cluster to join
//     (formation/bootstrap.go). When a node promises to support a set, it saves that promise in
//     formation.json before it tells the other nodes.
//  3. The node saves its membership in cluster.json and starts. Once there is a leader, the join
//     secret and the members' keys are written to the tree
//     (control/cluster/bootstrap.go:FinishBootstrap).
//
// # Changing a node's address
//
//  1. A node with a key publishes its addresses in the tree, and the other nodes try all of them
//     (control/cluster/addresses.go:publishAddresses).
//  2. A node without a leader searches the LAN for the other nodes, and authenticates them by their
//     keys.
//  3. A node that has lost its configured address replaces that address in the ensemble's
//     configuration (control/cluster/addresses.go:replaceLostAddress).
//
// # Publishing an MQTT message
//
//  1. The client's node splits the stream into packets (services/mqtt/server/reader.go:forward), and
//     passes them to the hub, over the link if another node leads __cairn_mqtt.
//  2. The hub adds a record to its next append, and queues the offset for each subscriber
//     (services/mqtt/hub/publish.go:publish).
//  3. When the high watermark has passed the append, the hub acknowledges and delivers the message
//     (services/mqtt/hub/commit.go:Committed).
//  4. A source reads the log (services/mqtt/server/call.go:readFeed), and produces to its topic.
//     Most messages with QoS 0 reach it without the log (services/mqtt/hub/stage.go:tryStage).
//
// # Starting the services
//
//  1. After the servers and the control plane, the node opens each service of the list
//     (services/list.go:List) with the same configuration and components.
//  2. It adds their metrics, findings and state to /metrics, /doctor and backups, and opens their
//     listeners (services/services.go:Open).
//  3. The Unix socket and the HTTP port open with their routes.
//
// The services stop before all other components, in reverse order.
//
// # Stopping a node
//
//  1. The controller moves the leadership of the node's partitions to other nodes, and removes the
//     node from the ISRs (broker/internal/registration/leave.go:Leave).
//  2. The listeners close after the requests in progress have been answered.
//  3. The node transfers the leadership of the ensemble (control/metastore/members.go:Resign).
//  4. Closing the link ends the broker's registration.
//
// # Easily missed
//
//   - A batch's base offset and leader epoch are not covered by its CRC, so the leader sets them
//     without recomputing the CRC.
//   - Acknowledged means flushed. The high watermark never passes what the syncer has reported as
//     durable, except in topics with cairn.durability=replicated.
//   - min.insync.replicas=auto depends on the partition's replication factor. During a
//     reassignment, the smaller of the old and the new factor applies (catalog.Partition.Factor).
//     The leader and the controller must compute the same value, because the ELR counts while the
//     ISR is below that minimum.
//   - File operations wait while descriptors are exhausted (platform/vfs.WithRetries). Code that
//     keeps a descriptor for long must therefore ask platform/descriptors or vfs.Handle.Pressure.
//   - After a start, a node leads no partition until the controller has written a leader epoch that
//     is higher than every epoch in the node's log.
//
// # Glossary
//
//	acknowledged    reported to the client as complete; must survive a power cut
//	acks            the replicas that a producer waits for: 0, 1 or -1 (all in-sync replicas)
//	bootstrap       creating a new cluster from nodes that share a join secret
//	CA              the cluster's certificate authority
//	catalog         the broker's metadata: topics, partitions, brokers, settings and ACLs
//	commit journal  a log directory's redo log, which makes small appends durable together
//	czxid           the zxid that created a znode; for a broker's registration, the broker epoch
//	dirty           the section of a compacted log that was written since the last compaction
//	durable offset  the offset up to which a replica has flushed its log
//	ELR             eligible leader replicas (KIP-966)
//	ensemble        the nodes that replicate the tree: voters and observers
//	epoch           a generation number: of a partition leader, the controller, a producer or a broker
//	feed            the durable MQTT subscription of a source or a bridge, which reads it by offset
//	hold            keeps records from retention, for a connector or an audit trail
//	hub             the state machine that serves all MQTT clients, on the leader of __cairn_mqtt
//	HW              high watermark: every record before this offset is acknowledged
//	index           the position of an entry in the raft log
//	ISR             in-sync replicas
//	join secret     the shared secret with which a new node authenticates to a cluster
//	LEO             log end offset: the offset of the next record
//	link            the connections between nodes
//	LSO             last stable offset: no transaction before this offset is undecided
//	machine         the hardware or virtual machine on which a node runs
//	marker          a control record that commits or aborts a transaction in one partition
//	node            one cairn process; it can be both a Kafka broker and a ZooKeeper server
//	offset          the number of a record in its partition
//	owner           the event loop that alone changes a piece of state
//	position        a byte offset in a file
//	scrub           the periodic verification of all files
//	session         a ZooKeeper client's session, with a timeout, or a node's session, with a lease
//	span            a byte range of a segment file, which stays readable until it is released
//	term            raft's epoch
//	tombstone       a record with a null value, which deletes its key
//	trimmed         of a replica: it has deleted records early, for local space
//	view            the immutable state that an owner has published
//	zxid            the ID of a transaction on the tree; each applied entry has one
//
// Some exported names predate this terminology, and are kept for compatibility:
//
//	Answer, Ask, Question   response, request
//	Box                     node, or node ID
//	Carry                   import and export
//	Door                    listener
//	Founding, Forming       bootstrap
//	Grave                   fatal, of an ignored setting
//	Heed                    enforce
//	Place                   a node's membership record; in listen.Slots, a connection slot
//	Room                    a component, a subtree, or free space
//	Seldom                  rate-limited logging
//	Stranger                an unauthenticated connection
//	Turn                    the lock of a rolling restart
//	Unkept                  an ignored setting
//	Vouch, Voucher          report a durable offset; such a report
package engine
