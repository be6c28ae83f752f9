// Package engine holds the rooms of one cairn node, and no code of its own. Read this page first:
// it names the rooms, who owns what, and the way of each request.
//
// # The rooms
//
// A room is a package with one job. There are two wings on one ground floor: ensemble is everything
// ZooKeeper, broker is everything Kafka, and neither imports the other. engine/node assembles a
// node from a Config and its Deps, and adapts the ensemble's tree to what the broker needs.
//
//	node                    one node, assembled: start order, stop in reverse; wiring only
//	datadir                 who a node is: its data directory, and box.toml in it
//	doctor                  what a person should know, from the facts of a node; pure
//	strain                  what a machine runs short of: disk, memory, cold air, flash; pure
//	formation               which nodes are one cluster, and where they are; how machines found one; pure
//	rollout                 which node takes a new version next; pure
//	lobby                   where a machine waits that belongs to no cluster yet
//	access                  who a client is: users, and how they log in; rules, on a tree that it is given
//	access/authority        certificates: what the cluster signs, and whom a client's is for; pure
//	access/acl              what a client may do: the rules of Kafka's ACLs; pure
//	limits                  every maximum, by name
//	ordered                 a map whose versions share what is the same; what snapshots are made of
//	invariant               what must be true
//	sim                     N whole nodes, one seed, faults; sim/history: what clients saw, and its rules; tests only
//	link                    bytes between nodes, one handler per protocol
//	console                 HTTP and HTTPS: /metrics, /healthz, /doctor, /commands, /cluster, …; who may ask
//
//	ensemble                owner of the raft loop: propose, apply, read index, sessions, watches, snapshots
//	ensemble/jute           ZooKeeper's records on the wire
//	ensemble/znode          the tree: pure, deterministic
//	ensemble/membership     what nodes do about who belongs: joining, promises, the leader's next change
//	ensemble/quorum         who belongs: the configuration, the roster of raft ids, the next safe change; pure
//	ensemble/keeper         what a leader keeps in order: sessions, containers, TTLs; pure
//	ensemble/repair         how a tree becomes right again: compared with the others, from a backup, from one disk; pure
//	ensemble/raftlog        entries and snapshots on disk
//	ensemble/zkdata         ZooKeeper's snapshots and transaction logs, read and written
//	ensemble/carry          trees in and out: backups as files, ZooKeeper's data made into them and back
//	ensemble/spool          trees out of a running ensemble and into it, by way of files
//	ensemble/zkserver       sockets on :2181; zkadmin: four-letter words and their JSON; zoocfg: ZooKeeper's own file
//
//	broker                  one broker, assembled: start, registration, log directories, what the controller is asked for
//	broker/peer             questions that brokers ask each other, by name; vouchers; connections for Kafka's protocol
//	broker/trim             record deletion that waits for replicas
//	broker/batch            Kafka's record batches
//	broker/wire             Kafka's frames, checked before they are decoded
//	broker/seglog           a partition's log on disk
//	broker/compact          what stays of a compacted log, and the pass over its segments
//	broker/partition        a partition's rules: producers, epochs, high watermark, who is in sync; pure
//	broker/replica          owner of the partitions, in shards: leaders and followers
//	broker/fetcher          owner of what this node follows: whom it asks, what it vouches for
//	broker/remote           asks other nodes' brokers in Kafka's protocol, for the fetcher
//	broker/topics           owner of the log directories: opens, leads, retains and deletes what the catalog says
//	broker/catalog          what the znodes under /cairn/kafka say, as immutable snapshots; pure
//	broker/controller       owner of the cluster's decisions, on the raft leader's node
//	broker/settings         every setting that Kafka's tools know
//	broker/group            consumer groups; pure
//	broker/txn              transactions, as their coordinator decides; pure. No client reaches them yet
//	broker/coordinator      owner of the groups, on __consumer_offsets, and of the transactions
//	broker/kafkaserver      sockets on :9092, one file per API
//
//	internal/budget         the bytes of state that clients leave behind, against one limit per node
//	internal/scrub          reads all files now and then, at a limited rate
//	internal/logrepair      repairs a partition's log in place, from the other replicas
//	internal/smallfile      the node's small files, each with a checksummed copy
//	internal/quarantine     copies of corrupt files, from before their repair
//	internal/damage         reports of corrupt files; internal/bitflip: one flipped bit, by its CRC
//
//	platform/door           lets connections in: one accept loop for all servers, limits, handshakes, changes of the address
//	platform/appliance      a machine whose only program is cairn, from the kernel's start to the power button
//	platform/…              vfs identity sockio clock mailbox syncer observe heap host probe tune service relocate
//	                        discovery plaintext loopback keystore unixsocket terminal: each knows
//	                        nothing of the engine
//
// Imports run down only: cmd → node → servers → owners → rules → durable → vocabulary → platform.
// architecture_test.go asserts it, each ban with its reason. semantics_test.go lists ZooKeeper's
// rules by number, and asserts that tests name them.
//
// # The owners
//
// A mutable thing has one owner: a mailbox and a Step. Others send it a message, or read an
// immutable snapshot that it has published.
//
//	thing                                   owner                    read by others as
//	the znode tree, watches, sessions       ensemble.Ensemble        View, under its read lock (the engine's one lock)
//	the raft log and snapshots              ensemble, through syncer -
//	a partition's state and log             replica shard            replica.View
//	log directories, open partitions        topics.Topics            Lookup
//	what the cluster decides                controller.Controller    the znodes
//	the catalog                             the applying goroutine   catalog.Snapshot
//	groups and their offsets                coordinator.Coordinator  -
//	what this node follows                   fetcher.Fetcher          -
//	flushes of one device                   syncer.Syncer            -
//	connections between nodes               link.Link                -
//	what a machine has promised before it belongs to a cluster  lobby.Lobby  -
//
// # A produced batch
//
//  1. kafkaserver reads the frame into a pooled buffer and checks it before decoding (wire).
//  2. kafkaserver/00_produce.go checks acks, size and CRC, and hands the batch to its partition's
//     replica.
//  3. The shard's Step (replica/append.go) asks partition.Producers, stamps offset and epoch in
//     place, and writes the batch with its neighbours by one seglog.Append.
//  4. The shard asks the syncer for one flush of all of it.
//  5. The flush comes back as a message. partition.State moves the high watermark, the shard
//     publishes its view, and answers the waiting requests in order.
//
// With acks=all, step 5 also waits for the followers: see "A follower copies".
//
// # A fetch
//
//  1. kafkaserver/01_fetch.go takes the replica's View, and asks its Log for a Span {file, position,
//     length} below the high watermark. Older records are verified first (seglog/verify.go).
//  2. sockio sends the header and the span by sendfile; small spans are copied.
//  3. With nothing to send, the request leaves a Waiter. The shard wakes it when its view moves.
//
// # A Kafka client logs in
//
//  1. Its listener asks for it. Until the end of the login kafkaserver takes three requests and reads
//     no other (kafkaserver/login.go).
//  2. access looks up the user in the tree, under /cairn/secret, and checks the password's proof
//     (access/login.go).
//  3. The connection keeps who the client is. After each change of a user the server ends the
//     connections of those who are gone.
//
// # A program of the node's own machine asks
//
//  1. It opens the unix socket, which root and the group cairn may (platform/unixsocket).
//  2. The console serves it without a login, and changes the protocol where the program wants Kafka's
//     or ZooKeeper's (console/upgrade.go, internal/local/socket.go).
//  3. A Kafka client asks each broker for what it leads. The node passes such a connection on to the
//     other node over the link. There it counts as an admin's, too.
//
// # A follower copies
//
//  1. The fetcher asks each leader about all partitions that this node follows there, from the ends
//     of their logs (replica/copy.go). It says only what has changed since its last question.
//     Replicas that are not in sync have a question of their own: nobody who waits for acks=all
//     waits behind them.
//  2. remote carries the question as a Fetch in a session, on a connection of the link.
//  3. The leader's kafkaserver answers up to the log's end, or says where the logs part. It looks
//     only at partitions with news (kafkaserver/followersession.go).
//  4. The follower's shard checks and appends the batches, or cuts its log. If the leader has
//     purged tombstones or markers that the follower never received, the shard refuses the batches
//     (replica/purge.go), and topics has the replica copied again (topics/outdated.go).
//  5. After the flush, its view says up to where it vouches: that much is on its disk for good. The
//     fetcher tells the leader. Flushes of replicas that are not in sync run beside the others'
//     (syncer.Behind).
//  6. The leader's shard moves the high watermark to what all in-sync replicas vouch for.
//
// # A partition moves
//
//  1. An operator wants it (controller/plan_reassign.go), or the controller does
//     (controller/plan_heal.go, controller/spread.go, controller/weigh.go). The topic's znode then
//     names the replicas to add and to remove, with a log directory for each.
//  2. topics opens the new replicas empty. They are copied as above, within the throttles.
//  3. The leader lets them into the in-sync replicas.
//  4. Once all that are to stay are in sync, the controller removes the others, and elects another
//     leader if the old one goes (controller/election.go).
//  5. topics deletes what its node no longer holds.
//
// # Records are deleted
//
//  1. The leader's shard raises the log start offset and has a checkpoint written
//     (replica/starts.go).
//  2. Followers hear of it with the next answer, and delete as far as they know it acknowledged.
//  3. The node that was asked waits for every replica that is there, or may lead when it is back,
//     to have the new start on its disk (broker/trim). It judges that by a catalog which is not
//     older than the deletion. An unclean election may choose any replica; those are not waited for.
//  4. Then it answers.
//
// Two rules keep deleted records deleted. A replica that is not in sync vouches for nothing before
// the leader's start is on its disk. A node that was away vouches for nothing before its leader has
// answered it under its new registration (fetcher).
//
// # A node stops
//
//  1. The controller elects other leaders for its partitions, and takes it out of the in-sync
//     replicas (broker/leave.go).
//  2. Its listeners close once the requests in hand are answered.
//  3. It hands on the leadership of the ensemble.
//  4. The end of its link ends its registration.
//
// # A log is compacted
//
//  1. A moment after a write, topics looks over the compacted logs of a directory and takes the one
//     that is most due (topics/compaction.go, compact.Examine).
//  2. A compact.Pass reads the keys of the dirty part and writes new segments beside the old ones,
//     in steps, off the owner, at a bounded rate.
//  3. The shard puts each new segment in place (seglog's Log.Replace). Readers and appends could
//     notice only this step.
//  4. A checkpoint keeps the offset up to which the log is compacted.
//
// Every replica compacts by itself.
//
// # A corrupt log is repaired
//
//  1. A fetch, the scrub, compaction, a coordinator's load or the opening of the log finds damage
//     (seglog/verify.go, seglog/scrub.go).
//  2. topics closes the replica and reports it offline, and the controller elects another leader
//     (topics/repair.go).
//  3. logrepair asks the other replicas for the damaged batches (broker/intact.go), and rewrites the
//     segment. Without a good copy it waits for offline replicas, or records the loss.
//  4. topics opens the replica again, which rebuilds its indexes.
//
// # A ZooKeeper write
//
//  1. zkserver decodes it and hands it to the ensemble.
//  2. A node that does not lead sends it to the leader, in a stream that keeps the order
//     (ensemble/forward.go). The leader stamps its time, gathers writes (ensemble/gather.go), and
//     proposes them.
//  3. raftlog writes the entries. The syncer flushes the raft log before anything else.
//  4. On commit, znode.Apply validates and changes the tree, under one lock for the whole batch.
//  5. Watch events go to the sessions' outboxes, and then the reply.
//
// If the leader falls silent, the write is held until the next leader's log tells its outcome
// (ensemble/held.go).
//
// # A tree is restored
//
//  1. The HTTP port takes the file, reads it whole, and makes a backup of it if it comes from
//     ZooKeeper (ensemble/spool, ensemble/carry).
//  2. The ensemble proposes its frames one by one. Every node stages them beside its tree
//     (znode/staging.go).
//  3. One entry swaps the staged znodes for the users' znodes, and ends all client sessions.
//
// # A server joins
//
//  1. Its directory is empty. It asks the others how it stands (ensemble/membership), and takes no
//     part in raft.
//  2. A reconfig gives it a raft id in the roster (ensemble/quorum), or the leader does if the
//     server has lost its disk.
//  3. The leader makes it a learner, which gets the log or a snapshot.
//  4. Near the end of the log it gets a vote, by a change of raft's membership. Where servers are taken
//     in by themselves, quorum/roles.go says which of them vote.
//
// A node whose log belongs to another ensemble stays out. Ensembles have ids, and the link connects
// only nodes of one.
//
// # Machines found a cluster
//
//  1. A machine with a secret and without a cluster waits (internal/cluster/bootstrap.go, lobby). It looks for others
//     on the LAN and at given addresses, and each tells the other how it stands.
//  2. The rules (formation/founding.go) have them agree on a set of machines, or on a cluster to join.
//     What a machine promises is on its disk (formation.json) before others hear of it.
//  3. It writes down its place (cluster.json) and starts as a node. The first leader's tree gets the
//     secret and the keys.
//
// # A node moves
//
//  1. A node with a key writes its addresses into the tree, and others look for it at all of them
//     (internal/cluster/addresses.go).
//  2. One that hears of no leader asks the LAN where the others are. The key proves who answers.
//  3. When it has lost the address that the configuration names, it puts another one there.
//
// # A change of topics, brokers or settings
//
//  1. The controller writes it under /cairn/kafka, as a ZooKeeper write.
//  2. Every node applies it, and catalog.Project makes the next Snapshot.
//  3. topics opens, leads or deletes what the Snapshot says.
//
// # Not obvious
//
//   - A batch's base offset and leader epoch lie outside its CRC: stamping needs no new CRC.
//   - Acknowledged means flushed. A high watermark never passes what the syncer has reported
//     durable, except in topics with cairn.durability=replicated.
//   - min.insync.replicas=auto follows the number of a partition's replicas; during a move, the
//     smaller end of the move (catalog.Partition.Factor). Leader and controller must come to the
//     same number: eligible leaders are only those that left while it was not reached.
//   - A node that starts leads nothing until the controller has written a leader epoch above every
//     epoch in its log.
//
// # Glossary
//
//	acknowledged  answered to the client as done; it must survive a power cut
//	acks          how many replicas a producer wants to have its batch: 0, 1, -1 (all in sync)
//	czxid         the zxid that created a znode; that of a broker's registration is its broker epoch
//	ELR           eligible leader replicas (KIP-966)
//	epoch         a leader's number: of a partition (leader epoch), of the controller, of a producer, of a broker
//	HW            high watermark: the offset before which every record is acknowledged
//	index         position in the raft log
//	ISR           in-sync replicas
//	dirty         of a compacted log: written since the last compaction
//	LEO           log end offset: the offset that the next record gets
//	LSO           last stable offset: below it no transaction is undecided
//	offset        number of a record in its partition
//	position      byte in a file
//	session       a ZooKeeper client's, with a timeout; or a node's, with a lease
//	span          a range of bytes of a segment file, kept readable
//	term          raft's epoch
//	tombstone     a record without value: its key is deleted
//	view          an owner's published state
//	vouch         of a follower: to say that its log is on its disk for good, up to an offset
//	zxid          number of a transaction of the tree, one per applied entry
package engine
