package settings

// note holds a setting's effect in cairn and its documentation. A setting without a note has no
// effect.
type note struct {
	effect Effect
	doc    string
}

// cairnTopicTable defines cairn's own topic settings, in the format of Kafka's table.
const cairnTopicTable = `cairn.append	STRING	any	[any, conditional]	
cairn.audit	BOOLEAN	false		
cairn.durability	STRING	flushed	[flushed, replicated]	
cairn.full	STRING	refuse	[trim, refuse]	
cairn.key.index	BOOLEAN	false		
cairn.key.partitioner	STRING	any	[murmur2, any]	
cairn.trim.unsent	BOOLEAN	true		
cairn.validate.compressed	BOOLEAN	true		
`

// cairnBrokerTable defines cairn's own broker settings, and settings that tools still look for
// although Kafka 4 no longer lists them.
const cairnBrokerTable = `cairn.commit.interval.max.ms	LONG	100	[0,...,1000]	cluster-wide
cairn.commit.interval.ms	LONG	0	[0,...,1000]	cluster-wide
cairn.election.wait.ms	LONG	18000	[0,...]	cluster-wide
cairn.flash.life.years	INT	0	[0,...,100]	cluster-wide
cairn.oauthbearer.truststore.certificates	PASSWORD	<null>		read-only
cairn.oauthbearer.truststore.location	STRING	<null>		read-only
cairn.oauthbearer.truststore.password	PASSWORD	<null>		read-only
cairn.rebalance.away.ms	LONG	600000	[1,...]	cluster-wide
cairn.retry.window.ms	LONG	900000	[1,...,86400000]	cluster-wide
cairn.scrub.bytes.per.second	LONG	8388608	[65536,...]	cluster-wide
cairn.scrub.interval.ms	LONG	604800000	[0,...]	cluster-wide
leader.imbalance.per.broker.percentage	INT	10		read-only
leader.replication.throttled.rate	LONG	9223372036854775807	[0,...]	cluster-wide
follower.replication.throttled.rate	LONG	9223372036854775807	[0,...]	cluster-wide
allow.everyone.if.no.acl.found	BOOLEAN	false		read-only
super.users	STRING	<null>		read-only
inter.broker.protocol.version	STRING	4.0-IV3		read-only
log.message.format.version	STRING	3.0-IV1		read-only
`

var topicNotes = map[string]note{
	"cairn.append":                            {Effective, "Which records the topic accepts. With conditional, each record needs a key and the headers cairn-id and cairn-after, and cairn-after must be the cairn-id of the key's last record, or empty if there is none. Otherwise the batch is rejected with POLICY_VIOLATION. The value conditional also sets cairn.key.index=true, cleanup.policy=delete, retention.ms=-1, retention.bytes=-1 and cairn.full=refuse, and forbids transactions and adding partitions."},
	"cairn.audit":                             {Effective, "Whether cairn keeps a Merkle tree of each partition's records, and signs checkpoints of it. The value true also sets cleanup.policy=delete and unclean.leader.election.enable=false, and forbids cairn.durability=replicated and unclean elections by an operator."},
	"cairn.key.index":                         {Effective, "Whether cairn keeps an index of the records' keys, with which cairn get and the HTTP API find a key's last record and its history."},
	"cairn.key.partitioner":                   {Effective, "In which partition a topic with cairn.append=conditional accepts a key. With murmur2, only in the one that Kafka's Java client chooses, so that a condition holds for the whole topic. With any, in every partition: a condition then holds only within its partition, so all writers must use the same partitioner. A topic that is created as conditional, with several partitions, gets murmur2."},
	"cairn.durability":                        {Effective, "Whether records are flushed to disk before they are acknowledged. With flushed, an acknowledged record is on the disk of every in-sync replica. With replicated, an acknowledged record may be only in the page cache, as in Kafka, so a power cut can lose it. Such records are flushed after 30 seconds."},
	"cairn.full":                              {Effective, "What happens to this topic when records fill 80 % of the disk, or other files leave little space. With refuse, the largest topics refuse new records until there is room again. If refuse is only the default, and not set on the topic, one node may instead delete the oldest records of its own replica, while the other replicas keep them. With trim, every replica deletes its oldest segments before their retention expires (only if cleanup.policy includes delete), and cairn doctor counts them."},
	"cairn.trim.unsent":                       {Effective, "Whether cairn.full=trim may also delete records that a connector has not sent yet. Such records are deleted last. With false, the topic refuses new records instead."},
	"cairn.validate.compressed":               {Effective, "Whether the broker decompresses every compressed batch to validate its records, as Kafka does. If false, the broker saves CPU time, but a faulty producer can store a batch at which consumers stop. It then validates only for compacted topics, for topics with a key index, and for batches with producer timestamps whose header has a max timestamp more than 10 seconds in the past. A broker with a synchronized or trusted clock also does so if that timestamp is more than an hour (or message.timestamp.after.max.ms, if lower) in the future, or if the topic sets message.timestamp.before.max.ms."},
	"cleanup.policy":                          {Effective, "How old records are removed. With delete, old segments are deleted according to retention.ms and retention.bytes. With compact, the topic keeps the latest record of each key and rejects records without a key; retention.ms, retention.bytes and cairn.full=trim then delete nothing. With compact,delete, both policies apply."},
	"compression.type":                        {Effective, "The codec with which batches are stored. producer keeps the producer's codec. Only a value that the topic itself sets has an effect. A batch that would exceed a size limit with the codec is stored as it was sent."},
	timestampDifference:                       {Effective, "Kafka 3's default for both message.timestamp.before.max.ms and message.timestamp.after.max.ms."},
	"delete.retention.ms":                     {Effective, "How long a compacted topic keeps a tombstone after compaction first processes it, in milliseconds. This setting is not enforced while the node does not know the cluster's time."},
	"file.delete.delay.ms":                    {NoEffect, "cairn deletes a removed segment's files as soon as no read uses them, to free space on small disks."},
	"follower.replication.throttled.replicas": {Effective, "The replicas whose replication is throttled on the follower side: a list of partition:broker pairs, or * for all replicas. While such a follower is out of sync, its fetches are limited by its broker's follower.replication.throttled.rate."},
	"leader.replication.throttled.replicas":   {Effective, "The replicas whose replication is throttled on the leader side: a list of partition:broker pairs, or * for all replicas. The traffic from such a leader to out-of-sync followers is limited by its broker's leader.replication.throttled.rate."},
	"flush.messages":                          {Conditional, "Kafka's limit on how many records may stay unflushed. With cairn.durability=flushed, any value is accepted, because cairn flushes every record before acknowledging it. With cairn.durability=replicated, only the default is accepted, because cairn does not enforce this limit."},
	"flush.ms":                                {Conditional, "Kafka's limit on how long records may stay unflushed. With cairn.durability=flushed, any value is accepted, because cairn flushes every record before acknowledging it. With cairn.durability=replicated, only the default is accepted, because cairn does not enforce this limit."},
	"index.interval.bytes":                    {Effective, "The number of log bytes between two entries of the offset index."},
	"max.compaction.lag.ms":                   {Effective, "The maximum time that a record stays uncompacted, in milliseconds. The active segment is rolled after this time at the latest. This setting is not enforced while the node does not know the cluster's time."},
	"max.message.bytes":                       {Effective, "The maximum size of a record batch, in bytes, after compression if the producer compressed it."},
	"message.timestamp.after.max.ms":          {Effective, "With message.timestamp.type=CreateTime, how far a record's timestamp may be ahead of the broker's clock, in milliseconds."},
	"message.timestamp.before.max.ms":         {Effective, "With message.timestamp.type=CreateTime, how far a record's timestamp may be behind the broker's clock, in milliseconds."},
	"message.timestamp.type":                  {Effective, "Which timestamp records get. CreateTime keeps the producer's timestamps. LogAppendTime uses the time at which the broker appends the batch."},
	"min.cleanable.dirty.ratio":               {Effective, "The fraction of a log, from 0 to 1, that must be uncompacted before compaction runs. A lower value keeps the log smaller but writes more to the disk."},
	"min.compaction.lag.ms":                   {Effective, "The minimum time that a record stays uncompacted, in milliseconds. This setting is not enforced while the node does not know the cluster's time."},
	"min.insync.replicas":                     {Effective, "The number of in-sync replicas that a write with acks=all or acks=1 requires, up to the replication factor. The default, auto, requires one replica if the replication factor is 1 or 2, and two replicas otherwise. Kafka's tools display the effective number instead of auto."},
	"preallocate":                             {NoEffect, "cairn always preallocates the active segment in increments, and truncates it to its contents when it is rolled."},
	"retention.bytes":                         {Effective, "The maximum size of a partition with cleanup.policy=delete, in bytes. -1 means no size limit."},
	"retention.ms":                            {Effective, "How long records are kept with cleanup.policy=delete, in milliseconds, from the later of their timestamp and their arrival in the cluster. -1 means no time limit. This setting is not enforced while the node does not know the cluster's time."},
	"errors.deadletterqueue.group.enable":     {Effective, "Whether share groups may use this topic as their dead-letter topic."},
	"segment.bytes":                           {Effective, "The maximum size of a segment file, in bytes. Values below 1 MiB count as 1 MiB. cairn rolls segments at a smaller size when many partitions share a small disk."},
	"segment.index.bytes":                     {Effective, "The maximum size of an offset index, in bytes. A new segment is rolled when the index is full."},
	"segment.jitter.ms":                       {Effective, "The maximum random jitter subtracted from segment.ms, in milliseconds."},
	"segment.ms":                              {Effective, "The time after which a segment is rolled even if it is not full, in milliseconds."},
	"unclean.leader.election.enable":          {Effective, "Whether a replica outside the ISR may become leader when no in-sync replica is left. This can lose acknowledged records."},
}

var brokerNotes = map[string]note{
	"advertised.listeners":                                        {Effective, "The listener addresses that the broker advertises to clients. By default, the broker advertises to each client the address that the client connected to. The flag --kafka-advertise overrides this setting."},
	"auto.create.topics.enable":                                   {Effective, "Whether a topic is created automatically when a client requests it."},
	"allow.everyone.if.no.acl.found":                              {Effective, "Whether all principals have full access to a resource that no ACL matches."},
	"authorizer.class.name":                                       {Effective, "Set to org.apache.kafka.metadata.authorizer.StandardAuthorizer to enforce ACLs on this node. If unset, ACLs are enforced only if the cluster's security policy requires that; see `cairn security enable`."},
	"super.users":                                                 {Effective, "The principals that bypass all ACLs, as User:NAME, separated by semicolons. Users with the admin role are always super users."},
	"auto.leader.rebalance.enable":                                {Effective, "Whether leadership automatically returns to preferred replicas that are in sync."},
	"broker.id":                                                   {NoEffect, "The id of this broker. cairn takes it from --node, or from the data directory."},
	"broker.rack":                                                 {Effective, "The rack of this broker."},
	"replica.selector.class":                                      {Effective, "Selects the replica that consumers fetch from. " + RackAwareSelector + " directs a consumer that sets client.rack to an in-sync replica in that rack. If unset, consumers fetch from the leader."},
	"cairn.commit.interval.ms":                                    {Effective, "The minimum time between two commits of a log directory's commit journal, which makes small appends durable. A longer interval reduces flash wear and delays acknowledgements by up to the interval. Acknowledged records stay durable. A commit starts early once 32 KiB are waiting. With 0, commits adapt to the disk and the load. The maximum of 1000 keeps offset commits and transactions within their timeouts. Any explicit value, including 0, overrides the interval that cairn.flash.life.years would choose."},
	"cairn.commit.interval.max.ms":                                {Effective, "The longest commit interval that a node may choose in order to reach cairn.flash.life.years, in milliseconds. It does not limit cairn.commit.interval.ms."},
	"cairn.election.wait.ms":                                      {Effective, "After all in-sync replicas of a partition were offline, how long the first one to return waits for a second one, in milliseconds, so that their logs can be compared. After that time, it becomes the leader with the records that it has. With the default value, the time that the raft election has waited for absent nodes counts towards this wait. The timer restarts when another node becomes the controller. Topics with unclean.leader.election.enable do not wait."},
	"cairn.flash.life.years":                                      {Effective, "How many years a new flash device with a log directory should last, or 0 for no target. While the device is written too fast, the node chooses a commit interval of up to cairn.commit.interval.max.ms, unless cairn.commit.interval.ms is set. Acknowledged records stay durable. `cairn doctor` reports a target that cannot be met. A new cluster that runs the cairn image on SD cards or eMMC starts with a cluster-wide value of 5."},
	"cairn.scrub.bytes.per.second":                                {Effective, "The maximum read rate of the scheduled scrub (the background check of stored data for corruption), in bytes per second. A scrub started with `cairn scrub` may read at twice this rate. Either kind of scrub keeps the disk busy for at most a quarter of the time."},
	"cairn.scrub.interval.ms":                                     {Effective, "The time between two scheduled scrubs (background checks of stored data for corruption), in milliseconds. 0 disables scheduled scrubs."},
	"cairn.rebalance.away.ms":                                     {Effective, "How long a node may be offline before its replicas are recreated on other nodes, in milliseconds. The timer restarts when another node becomes the controller."},
	"cairn.retry.window.ms":                                       {Effective, "How long a node keeps the state of an idle producer or transactional id before it may evict that state to free memory, in milliseconds. Keep this value above the producers' delivery.timeout.ms, so that retried batches are still deduplicated. A lower value frees memory sooner, so a node can serve more short-lived producers."},
	"compression.type":                                            {NoEffect, "cairn compresses only the topics that set compression.type themselves."},
	"connection.failed.authentication.delay.ms":                   {Effective, "How long the response to a failed authentication is delayed, in milliseconds."},
	"connections.max.reauth.ms":                                   {Effective, "The time after which clients must re-authenticate, in milliseconds; 0 means never. The node refuses to start if this setting is configured but no listener uses SASL."},
	"sasl.enabled.mechanisms":                                     {Effective, "The enabled SASL mechanisms, out of SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and OAUTHBEARER. If unset, the two SCRAM mechanisms are enabled. The node refuses to start if this setting is configured but no listener uses SASL."},
	"connections.max.idle.ms":                                     {Effective, "The time after which an idle connection is closed, in milliseconds."},
	"default.replication.factor":                                  {Effective, "The replication factor of a topic that is created without one. The default, auto, means the number of brokers, up to three. Kafka's tools display the effective number instead of auto."},
	"delegation.token.expiry.check.interval.ms":                   {Effective, "How often expired delegation tokens are deleted, in milliseconds."},
	"delegation.token.expiry.time.ms":                             {Effective, "How long a delegation token is valid before it must be renewed, in milliseconds."},
	"delegation.token.max.lifetime.ms":                            {Effective, "The maximum lifetime of a delegation token, including renewals, in milliseconds."},
	"delegation.token.secret.key":                                 {Effective, "The secret key for delegation tokens. Setting a key enables delegation tokens. The key must be the same on every node."},
	"delete.topic.enable":                                         {Effective, "Whether topics can be deleted."},
	"fetch.max.bytes":                                             {Effective, "The maximum size of a Fetch response, in bytes."},
	"follower.replication.throttled.rate":                         {Effective, "The maximum rate, in bytes per second, at which out-of-sync followers on this broker fetch records. The limit applies only to the replicas listed in the topic setting follower.replication.throttled.replicas."},
	"leader.replication.throttled.rate":                           {Effective, "The maximum rate, in bytes per second, at which this broker sends records to out-of-sync followers. The limit applies only to the replicas listed in the topic setting leader.replication.throttled.replicas."},
	"group.consumer.assignment.interval.ms":                       {NoEffect, "cairn computes a new assignment immediately, in the heartbeat that requires it."},
	"group.consumer.assignors":                                    {NoEffect, "The assignors are always uniform (the default) and range. Members choose between them."},
	"group.consumer.heartbeat.interval.ms":                        {Effective, "The heartbeat interval given to members of consumer-protocol (KIP-848) groups, in milliseconds. A group's own configuration can override this value."},
	"group.consumer.max.heartbeat.interval.ms":                    {Effective, "The longest consumer.heartbeat.interval.ms that a group may have, in milliseconds."},
	"group.consumer.max.session.timeout.ms":                       {Effective, "The longest consumer.session.timeout.ms that a group may have, in milliseconds."},
	"group.consumer.max.size":                                     {Effective, "The maximum number of members of a consumer-protocol (KIP-848) group."},
	"group.consumer.migration.policy":                             {Effective, "Which protocol changes are allowed for a group that has members: upgrade (from the classic protocol to the KIP-848 consumer protocol), downgrade (the reverse), bidirectional (both) or disabled (neither)."},
	"group.consumer.min.heartbeat.interval.ms":                    {Effective, "The shortest consumer.heartbeat.interval.ms that a group may have, in milliseconds."},
	"group.consumer.min.session.timeout.ms":                       {Effective, "The shortest consumer.session.timeout.ms that a group may have, in milliseconds."},
	"group.consumer.session.timeout.ms":                           {Effective, "How long a member of a consumer-protocol (KIP-848) group may go without a heartbeat before it is removed, in milliseconds. A group's own configuration can override this value."},
	"group.coordinator.rebalance.protocols":                       {Effective, "The enabled rebalance protocols. Remove consumer from the list to disable the consumer protocol (KIP-848)."},
	"errors.deadletterqueue.auto.create.topics.enable":            {Effective, "Whether a share group's missing dead-letter topic is created automatically."},
	"errors.deadletterqueue.topic.name.prefix":                    {Effective, "The prefix that the names of share groups' dead-letter topics must have. It may be empty."},
	"group.share.delivery.count.limit":                            {Effective, "How many times a share group delivers a record before it archives the record. A group's own configuration can override this value."},
	"group.share.heartbeat.interval.ms":                           {Effective, "The heartbeat interval given to members of a share group, in milliseconds. A group's own configuration can override this value."},
	"group.share.max.delivery.count.limit":                        {Effective, "The highest share.delivery.count.limit that a group may have."},
	"group.share.max.heartbeat.interval.ms":                       {Effective, "The highest share.heartbeat.interval.ms that a group may have."},
	"group.share.max.partition.max.record.locks":                  {Effective, "The highest share.partition.max.record.locks that a group may have."},
	"group.share.max.record.lock.duration.ms":                     {Effective, "The highest share.record.lock.duration.ms that a group may have."},
	"group.share.max.session.timeout.ms":                          {Effective, "The highest share.session.timeout.ms that a group may have."},
	"group.share.max.share.sessions":                              {Effective, "The maximum number of share sessions on a broker. A share consumer has one on each broker that it fetches from."},
	"group.share.max.size":                                        {Effective, "The maximum number of members of a share group."},
	"group.share.min.delivery.count.limit":                        {Effective, "The lowest share.delivery.count.limit that a group may have."},
	"group.share.min.heartbeat.interval.ms":                       {Effective, "The lowest share.heartbeat.interval.ms that a group may have."},
	"group.share.min.partition.max.record.locks":                  {Effective, "The lowest share.partition.max.record.locks that a group may have."},
	"group.share.min.record.lock.duration.ms":                     {Effective, "The lowest share.record.lock.duration.ms that a group may have."},
	"group.share.min.session.timeout.ms":                          {Effective, "The lowest share.session.timeout.ms that a group may have."},
	"group.share.partition.max.record.locks":                      {Effective, "How many records of a partition a share group may have in flight, counted from the oldest unfinished record. A group's own configuration can override this value."},
	"group.share.record.lock.duration.ms":                         {Effective, "How long a member of a share group may hold a record before it is delivered again, in milliseconds. A group's own configuration can override this value."},
	"group.share.session.timeout.ms":                              {Effective, "How long a member of a share group may go without a heartbeat before it is removed, in milliseconds. A group's own configuration can override this value."},
	"group.initial.rebalance.delay.ms":                            {Effective, "How long an empty group waits for more members before its first rebalance, in milliseconds."},
	"group.max.session.timeout.ms":                                {Effective, "The longest session timeout that a group member may ask for, in milliseconds."},
	"group.max.size":                                              {Effective, "The maximum number of members of a consumer group."},
	"group.min.session.timeout.ms":                                {Effective, "The shortest session timeout that a group member may ask for, in milliseconds."},
	"inter.broker.protocol.version":                               {NoEffect, "The Kafka version that this broker reports. Tools use it to decide which features they can use."},
	"log.message.format.version":                                  {NoEffect, "Batches are always stored in format version 2, which every client since Kafka 0.11 writes."},
	"leader.imbalance.check.interval.seconds":                     {Effective, "How often the controller checks whether leadership should return to preferred replicas, in seconds."},
	"leader.imbalance.per.broker.percentage":                      {Effective, "The leader imbalance allowed per broker, as a percentage of the partitions for which the broker is the preferred leader. If other brokers lead more than this percentage, the controller moves leadership back."},
	"listeners":                                                   {Effective, "The client listeners of this broker. Each has a name and a security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. --kafka-listen overrides the address of the first PLAINTEXT listener."},
	"listener.security.protocol.map":                              {Effective, "Maps listener names to security protocols. A listener that is not in the map must be named after its protocol."},
	"cairn.oauthbearer.truststore.certificates":                   {Effective, "Like cairn.oauthbearer.truststore.location, but holds the CA certificates themselves, in PEM format."},
	"cairn.oauthbearer.truststore.location":                       {Effective, "The trust store file with the CAs that verify the HTTPS server at sasl.oauthbearer.jwks.endpoint.url. If unset, the operating system's root CAs are used or, if there are none, the public root CAs that are built into cairn."},
	"cairn.oauthbearer.truststore.password":                       {Effective, "The password of the file in cairn.oauthbearer.truststore.location."},
	"sasl.oauthbearer.allow.unverified.audience":                  {Effective, "If true and sasl.oauthbearer.expected.audience is unset, access tokens are accepted whatever their aud claim is. This includes tokens that were issued for other services."},
	"sasl.oauthbearer.allow.unverified.issuer":                    {Effective, "If true, the node does not warn that sasl.oauthbearer.expected.issuer is unset."},
	"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms":         {Effective, "The maximum delay between failed attempts to load the JWKS, in milliseconds."},
	"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms":             {Effective, "The delay after the first failed attempt to load the JWKS, in milliseconds. The delay doubles after each further failure."},
	"sasl.oauthbearer.clock.skew.seconds":                         {Effective, "The allowed difference between the clocks of the access token issuer and this node, in seconds."},
	"sasl.oauthbearer.expected.audience":                          {Effective, "The accepted audiences. An access token's aud claim must contain one of them. If unset, tokens that have an aud claim are rejected, unless sasl.oauthbearer.allow.unverified.audience is true."},
	"sasl.oauthbearer.expected.issuer":                            {Effective, "The issuer that an access token's iss claim must name."},
	"sasl.oauthbearer.jwks.endpoint.refresh.ms":                   {Effective, "How often the JWKS is reloaded, in milliseconds. The JWKS is reloaded sooner if a token refers to an unknown signing key."},
	"sasl.oauthbearer.jwks.endpoint.url":                          {Effective, "The URL of the JWKS with the keys that verify access tokens: https://host/path or file:///path."},
	"sasl.oauthbearer.sub.claim.name":                             {Effective, "The access token claim that holds the user name."},
	"security.inter.broker.protocol":                              {NoEffect, "Nodes communicate on a separate port, with TLS once the cluster has a join secret (cairn cluster invite)."},
	"ssl.cipher.suites":                                           {Effective, "The enabled TLS 1.2 cipher suites. If unset, Go's default suites are used. Suites that Go does not implement are ignored with a warning."},
	"ssl.client.auth":                                             {Effective, "Whether clients must present a certificate: required, requested or none. SASL listeners ignore this setting; for them, set listener.name.NAME.ssl.client.auth."},
	"ssl.enabled.protocols":                                       {Effective, "The enabled TLS versions: TLSv1.2, TLSv1.3. Older versions in the list are ignored with a warning."},
	"ssl.key.password":                                            {Effective, "The password of the key in the key store."},
	"ssl.keystore.certificate.chain":                              {Effective, "The node's certificate chain, in PEM format."},
	"ssl.keystore.key":                                            {Effective, "The node's private key, in PEM format."},
	"ssl.keystore.location":                                       {Effective, "The key store file with the node's private key and certificate. The node reloads the file when the file changes. If unset, the node presents a certificate from the cluster's own CA."},
	"ssl.keystore.password":                                       {Effective, "The password of the key store."},
	"ssl.keystore.type":                                           {Effective, "The file format of the key store: JKS, JCEKS, PKCS12 or PEM. If unset, the format is detected from the file's content."},
	"ssl.principal.mapping.rules":                                 {Effective, "Comma-separated rules that map a client certificate's subject to a principal: RULE:pattern/replacement/[LU] or DEFAULT. Patterns use Go's regular expression syntax."},
	"ssl.truststore.certificates":                                 {Effective, "The CA certificates that are trusted for client authentication, in PEM format."},
	"ssl.truststore.location":                                     {Effective, "The trust store file with the CAs that are trusted for client authentication, in addition to the cluster's own CA. The node reloads the file when the file changes."},
	"ssl.truststore.password":                                     {Effective, "The password of the trust store."},
	"ssl.truststore.type":                                         {Effective, "The file format of the trust store: JKS, JCEKS, PKCS12 or PEM. If unset, the format is detected from the file's content."},
	"log.cleaner.backoff.ms":                                      {Effective, "The delay between a write and the check for logs that need compaction, in milliseconds. The delay is at least 100 ms."},
	"log.cleaner.dedupe.buffer.size":                              {Effective, "The memory that one compaction may use for its deduplication map, in bytes. cairn caps this value at 1/32 of the node's memory limit. Each log directory runs one compaction at a time."},
	"log.cleaner.delete.retention.ms":                             {Effective, "The default for the topic setting delete.retention.ms."},
	"log.cleaner.enable":                                          {Effective, "Whether logs are compacted. If false, __consumer_offsets grows without bound."},
	"log.cleaner.io.buffer.load.factor":                           {Effective, "The fraction of log.cleaner.dedupe.buffer.size that may be filled, from 0 to 1."},
	"log.cleaner.io.buffer.size":                                  {NoEffect, "Ignored: cairn's compaction reads one batch at a time."},
	"log.cleaner.io.max.bytes.per.second":                         {Effective, "The maximum I/O rate of compaction, reads and writes combined, in bytes per second."},
	"log.cleaner.max.compaction.lag.ms":                           {Effective, "The default for the topic setting max.compaction.lag.ms."},
	"log.cleaner.min.cleanable.ratio":                             {Effective, "The default for the topic setting min.cleanable.dirty.ratio."},
	"log.cleaner.min.compaction.lag.ms":                           {Effective, "The default for the topic setting min.compaction.lag.ms."},
	"log.cleaner.threads":                                         {NoEffect, "cairn compacts one log at a time in each log directory."},
	"log.cleanup.policy":                                          {Effective, "The default for the topic setting cleanup.policy."},
	"log.dir":                                                     {Effective, "The directories in which partitions are stored."},
	"log.dirs":                                                    {Effective, "The directories in which partitions are stored."},
	"log.flush.interval.messages":                                 {Conditional, "The default for the topic setting flush.messages. If you change this setting from Kafka's default, topics that inherit the value cannot use cairn.durability=replicated, because that mode does not enforce flush intervals."},
	"log.flush.interval.ms":                                       {Conditional, "The default for the topic setting flush.ms. If you change this setting from Kafka's default, topics that inherit the value cannot use cairn.durability=replicated, because that mode does not enforce flush intervals."},
	"log.flush.scheduler.interval.ms":                             {Conditional, "The default for log.flush.interval.ms. If you change this setting from Kafka's default, topics that inherit the value cannot use cairn.durability=replicated, because that mode does not enforce flush intervals."},
	"log.index.interval.bytes":                                    {Effective, "The default for the topic setting index.interval.bytes."},
	"log.index.size.max.bytes":                                    {Effective, "The default for the topic setting segment.index.bytes."},
	"log.message.timestamp.after.max.ms":                          {Effective, "The default for the topic setting message.timestamp.after.max.ms."},
	"log.message.timestamp.before.max.ms":                         {Effective, "The default for the topic setting message.timestamp.before.max.ms."},
	"log.message.timestamp.type":                                  {Effective, "The default for the topic setting message.timestamp.type."},
	"log.preallocate":                                             {NoEffect, "cairn always preallocates the active segment in increments, and truncates it to its contents when it is rolled."},
	"log.retention.check.interval.ms":                             {Effective, "How often logs are checked against their retention time and size, in milliseconds."},
	"log.retention.bytes":                                         {Effective, "The default for the topic setting retention.bytes."},
	"log.retention.hours":                                         {Effective, "The default for the topic setting retention.ms, in hours. log.retention.minutes and log.retention.ms take precedence."},
	"log.retention.minutes":                                       {Effective, "The default for the topic setting retention.ms, in minutes. log.retention.ms takes precedence."},
	"log.retention.ms":                                            {Effective, "The default for the topic setting retention.ms."},
	"log.roll.hours":                                              {Effective, "The default for the topic setting segment.ms, in hours. log.roll.ms takes precedence."},
	"log.roll.jitter.hours":                                       {Effective, "The default for the topic setting segment.jitter.ms, in hours. log.roll.jitter.ms takes precedence."},
	"log.roll.jitter.ms":                                          {Effective, "The default for the topic setting segment.jitter.ms."},
	"log.roll.ms":                                                 {Effective, "The default for the topic setting segment.ms."},
	"log.segment.bytes":                                           {Effective, "The default for the topic setting segment.bytes."},
	"log.segment.delete.delay.ms":                                 {NoEffect, "cairn deletes a removed segment's files as soon as no read uses them, to free space on small disks."},
	"message.max.bytes":                                           {Effective, "The default for the topic setting max.message.bytes."},
	"min.insync.replicas":                                         {Effective, "The cluster-wide default for the topic setting min.insync.replicas. The initial value comes from the configuration of the node that bootstraps the cluster. To change the value later, set it for all brokers with `cairn broker alter`."},
	"node.id":                                                     {NoEffect, "The id of this broker. cairn takes it from --node, or from the data directory."},
	"num.partitions":                                              {Effective, "The number of partitions of a topic that is created without a partition count."},
	"offset.metadata.max.bytes":                                   {Effective, "The maximum size of the metadata of a committed offset, in bytes."},
	"offsets.retention.minutes":                                   {Effective, "How long the offsets of an empty group are kept, in minutes."},
	"offsets.topic.num.partitions":                                {Effective, "How many partitions __consumer_offsets is created with."},
	"offsets.topic.replication.factor":                            {Effective, "The replication factor of __consumer_offsets. The topic is created with no more replicas than there are brokers. As more brokers join, cairn raises the replication factor, up to three."},
	"offsets.topic.segment.bytes":                                 {Effective, "The segment size of __consumer_offsets, in bytes."},
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": {NoEffect, "A transaction is aborted as soon as it times out."},
	"transaction.max.timeout.ms":                                  {Effective, "The longest timeout that a transactional producer may ask for, in milliseconds."},
	"transaction.partition.verification.enable":                   {NoEffect, "cairn always verifies that a partition is part of a transaction before it appends the transaction's records."},
	"transactional.id.expiration.ms":                              {Effective, "How long an unused transactional id is kept, in milliseconds. This setting is not enforced while the node does not know the cluster's time."},
	"transaction.state.log.num.partitions":                        {Effective, "How many partitions __transaction_state is created with."},
	"transaction.state.log.replication.factor":                    {Effective, "The replication factor of __transaction_state. The topic is created with no more replicas than there are brokers. As more brokers join, cairn raises the replication factor, up to three."},
	"transaction.state.log.segment.bytes":                         {Effective, "The segment size of __transaction_state, in bytes."},
	"transaction.state.log.min.isr":                               {Effective, "The min.insync.replicas of __transaction_state. If the topic is created with a replication factor below this value, cairn uses auto instead: 1 for a replication factor of 1 or 2, and 2 otherwise."},
	"unclean.leader.election.enable":                              {Effective, "The default for the topic setting unclean.leader.election.enable."},
}

// groupNotes documents the per-group settings.
var groupNotes = map[string]note{
	"cairn.share.progress.timeout.ms":           {Effective, "How long records may wait while a share group's workers finish none, before cairn doctor reports it, in milliseconds. 0 means no limit."},
	"consumer.heartbeat.interval.ms":            {Effective, "The heartbeat interval given to the group's members, in milliseconds."},
	"consumer.session.timeout.ms":               {Effective, "How long a member may go without a heartbeat before it is removed from the group, in milliseconds."},
	"errors.deadletterqueue.copy.record.enable": {Effective, "Whether a dead letter has the key, value and headers of the original record, and not only headers that locate it."},
	"errors.deadletterqueue.topic.name":         {Effective, "The topic that gets a dead letter for each record that a share group rejects or that reaches the delivery limit."},
	"share.auto.offset.reset":                   {Effective, "Where a share group starts in a partition that is new to it: earliest, latest, or by_duration:PT1H for records of the last hour."},
	"share.delivery.count.limit":                {Effective, "How many times a share group delivers a record before it archives the record."},
	"share.heartbeat.interval.ms":               {Effective, "The heartbeat interval given to members of a share group, in milliseconds."},
	"share.isolation.level":                     {Effective, "With read_committed, a share group skips aborted transactions and waits for open ones."},
	"share.partition.max.record.locks":          {Effective, "How many records of a partition a share group may have in flight, counted from the oldest unfinished record."},
	"share.record.lock.duration.ms":             {Effective, "How long a member of a share group may hold a record before it is delivered again, in milliseconds."},
	"share.renew.acknowledge.enable":            {Effective, "Whether members of a share group may renew their acquisition locks."},
	"share.session.timeout.ms":                  {Effective, "How long a member of a share group may go without a heartbeat before it is removed, in milliseconds."},
}
