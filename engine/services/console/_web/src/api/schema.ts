// Code generated from the OpenAPI document by TestReferenceTypesOfTheConsole. DO NOT EDIT.

export type AccessEnding = { dry_run?: boolean; force?: boolean }
export type AdoptedNode = { node: number }
export type Adoption = { machine: SelectedMachine; replaces?: number; settings?: string }
export type ApplianceDisk = { bus: string; bytes: string; data: boolean; erase_code?: string; holds: string; model: string; name: string; serial: string; system: boolean }
export type ApplianceDisks = { disks: Array<ApplianceDisk>; move?: ApplianceMove }
export type ApplianceFailure = { version: string; why: string }
export type ApplianceInterface = { addresses?: Array<string>; current_addresses?: Array<string>; current_gateways?: Array<string>; current_name_servers?: Array<string>; dhcp: boolean; gateways?: Array<string>; mac?: string; name: string; name_servers?: Array<string> }
export type ApplianceMove = { disk: string; error?: string; percent?: number; purpose: "install" | "data"; state: "copying" | "waiting" | "done" | "failed" }
export type ApplianceMoveRequest = { disk: string; erase?: string; purpose: "install" | "data" }
export type ApplianceNetwork = { interfaces?: Array<ApplianceInterface>; time_servers?: Array<string> }
export type AppliancePeer = { address: string }
export type ApplianceReset = { force?: boolean; keep_settings: boolean }
export type ApplianceSettings = { text: string }
export type ApplianceStatus = { board: string; failure?: ApplianceFailure; kept: boolean; needs_recovery_key?: boolean; network: string; secure_boot?: boolean; settings_rollback_seconds?: number; slot: string; time_ms: string; time_source?: string; trial?: string; up_seconds: number; update_bytes_max: string; version: string }
export type ApplianceTime = { time_ms: string | number }
export type Audit = { enabled: boolean; key?: string; partitions: Array<AuditPartition> }
export type AuditKey = { key: string }
export type AuditLink = { origin: string; reason: "restored" | "truncated" | "changed"; root: string; size: string }
export type AuditOrigins = { trails: number }
export type AuditPartition = { checkpoint: string; offset: string; origin: string; partition: number; previous?: AuditLink; root: string; signed_ms: string; size: string; start_offset: string; trimmed: string }
export type AuditProof = { checkpoint?: string; hashes: Array<string>; index?: string; leaf?: string; size: string }
export type AuditSubtree = { hash: string; level: number; offset: string }
export type AuditTree = { checkpoint: string; subtrees: Array<AuditSubtree> }
export type Backlog = { connector: string; records: string; topic: string }
export type Backlogs = { items: Array<Backlog> }
export type BackupContents = { cluster_id: string; time_ms: string; topics: Array<BackupTopic> }
export type BackupTopic = { batch_bytes_max: string; bytes: string; name: string; partitions: number; records: string; sizes: string }
export type Bytes = { base64?: string; text?: string }
export type CARotation = { changed: boolean; current: string; next?: string; offline: Array<number>; pem: string; reissue: Array<string>; retired?: string; sites?: Array<string> }
export type CARotationRequest = { force?: boolean; step: "replace" | "begin" | "finish" | "cancel" }
export type ClientChoices = { kafka: Array<string>; listeners: Array<ClientListener>; mqtt: Array<string>; mqtt_listeners: Array<string>; zookeeper: Array<string> }
export type ClientListener = { name: string; protocol: string }
export type ClientSettings = { incomplete?: string; needs_ca: boolean; note?: string; text: string }
export type ClusterCA = { pem: string }
export type ClusterEncryption = { converting: boolean; node: number; nodes: Array<NodeEncryption>; old_ca: boolean; old_join_secret: boolean; revocations: Array<UnlockRevocation>; unsettled?: string }
export type ClusterEvent = { text: string; time_ms: string }
export type ClusterInvitation = { address?: string; restarting?: boolean; secret?: string }
export type ClusterInviting = { address?: string; listen?: string }
export type ClusterJoining = { address: string; listen?: string; port?: number; secret: string }
export type ClusterLeader = { node: number }
export type ClusterNode = { address?: string; alive: boolean; behind?: string; id: number; role: string; state: string; summary?: NodeSummary; version?: string; witness?: boolean }
export type ClusterReconfiguration = { joining?: string; leaving?: string; version?: string | number }
export type ClusterStatus = { events: Array<ClusterEvent>; id: string; kafka: boolean; leader?: number; node: number; nodes: Array<ClusterNode>; quorum: boolean; ready: boolean; trouble?: string; version: string; zookeeper: boolean }
export type ClusterTime = { clocks: Array<NodeClock>; guessed: boolean; guessed_periods: Array<GuessedPeriod>; source: "majority" | "ntp" | "admin" | "running-time" | "unknown"; time_ms: string; unconfirmed_ms: string }
export type ClusterUpdate = { state: "none" | "running" | "done" | "failed" | "rolled-back" | "cancelled"; text?: string; unavailable?: string; version?: string }
export type ClusterUpdateRequest = { files: Array<UpdateFile>; window?: string }
export type Connector = { direction: string; files: Array<number>; findings: Array<ConnectorFinding>; name: string; placement: string; state: "RUNNING" | "PAUSED" | "STOPPED" | "FAILED" | "UNASSIGNED"; target: "RUNNING" | "PAUSED" | "STOPPED"; tasks: Array<ConnectorTask>; totals: ConnectorTotals; type: string }
export type ConnectorChange = { set?: { [key: string]: string }; target?: "RUNNING" | "PAUSED" | "STOPPED"; unset?: Array<string>; version?: string }
export type ConnectorCheck = { error?: string; name: string; note?: string; ok: boolean }
export type ConnectorConfig = { config: { [key: string]: string }; name: string; type: string; version?: string }
export type ConnectorCounters = { backlog_bytes: string; backlog_records: string; bytes: string; connections: string; dead_letters: string; delivered: string; filtered: string; inputs: string; lost: string; network_bytes: string; records: string; repeated: string; retries: string }
export type ConnectorCreation = { config?: { [key: string]: string }; name: string; target?: "RUNNING" | "PAUSED" | "STOPPED"; type: string; version?: string }
export type ConnectorDraft = { config?: { [key: string]: string }; name?: string; type: string; version?: string }
export type ConnectorFinding = { bad: boolean; code: string; effect?: "dropped" | "gap" | "repeated" | "altered" | "dead-lettered"; records?: string; subject: string; text: string }
export type ConnectorLoss = { items: Array<Backlog>; version?: string; warning?: string }
export type ConnectorSetting = { choices: Array<string>; default?: string; doc: string; file_only: boolean; kind: string; name: string; required: boolean; secret: boolean }
export type ConnectorSettings = { config?: { [key: string]: string }; type: string; version?: string }
export type ConnectorTask = { counted_since_ms?: string; counters: ConnectorCounters; details?: { [key: string]: unknown }; error?: string; id: number; node: number; restarts: string; since_ms?: string; state: "RUNNING" | "PAUSED" | "STOPPED" | "FAILED" | "UNASSIGNED"; summary?: string; topics: Array<string> }
export type ConnectorTest = { checks: Array<ConnectorCheck>; ok: boolean }
export type ConnectorTotals = { dead_letters: string; lost: string }
export type ConnectorType = { direction: "source" | "sink"; doc: string; name: string; placement: "once" | "every-node" | "machine"; settings: Array<ConnectorSetting> }
export type ConnectorTypes = { items: Array<ConnectorType> }
export type ConnectorUpdate = { set?: { [key: string]: string }; unset?: Array<string>; version?: string }
export type DamagedFile = { cause: string; detail?: string; kind?: string; partition?: string; path: string; position: string; state: "repairing" | "waiting" | "repaired" | "lost" | "unrepairable" }
export type DeletedSchemas = { versions: Array<number> }
export type DoctorReport = { findings: Array<Finding>; healthy: boolean }
export type DownloadOutcome = { problem?: Problem; state: "waiting" | "running" | "done" | "failed" }
export type DownloadRequest = { method?: "GET" | "POST"; path: string }
export type DownloadTicket = { expires_seconds: number; url: string }
export type DrainPreview = { refusal?: string; replicas: number }
export type EncryptionRequest = { recovery_key: string; tpm?: boolean }
export type FieldSeries = { interval_ms: string; lines?: Array<SeriesLine>; omitted_keys?: Array<Bytes>; omitted_values?: string; points: Array<SeriesPoint>; skipped_records: string }
export type FilterFailures = { count: string; offset: string; partition: number; reason: string }
export type FilterWarnings = { comparisons?: Array<string>; conversion?: string; missing_fields?: Array<string> }
export type Finding = { code: string; effect?: string; grade: "bad" | "note" | "ok"; records?: string; remedy?: Remedy; subject: string; text: string; worsens?: boolean }
export type FleetLink = { paused?: boolean; settings: { [key: string]: string }; status?: FleetLinkStatus }
export type FleetLinkSettings = { settings: { [key: string]: string } }
export type FleetLinkStatus = { error?: string; failing_seconds?: string; node: number; sent_ms?: string }
export type FleetOrder = { cause?: string; id?: string; kind: string; serial: string; state: string }
export type FleetProblem = { code: string; subject: string; text: string }
export type FleetReport = { backlog_bytes?: string; backlog_records?: string; backup_age_seconds?: string; cluster_id?: string; disk_used_percent: number; interval_seconds: number; node: number; nodes: number; nodes_online: number; notes?: Array<string>; order_serial?: string; orders?: Array<FleetOrder>; problem_count?: number; problems?: Array<FleetProblem>; quorum: boolean; sender: string; silence_s?: number; trust?: Array<FleetTrust>; trust_partial?: boolean; v?: number; versions?: Array<string> }
export type FleetSite = { age_seconds?: string; name: string; reason?: string; received_ms?: string; repeated?: boolean; report?: FleetReport; state: "silent" | "duplicate" | "invalid" | "bad" | "unknown" | "never-seen" | "ok"; tolerated?: boolean }
export type FleetTrust = { cas?: Array<string>; client_ca?: string }
export type GeneratedRecoveryKey = { recovery_key: string }
export type Group = { deleted_unread?: string; lag?: string; member_count: number; name: string; protocol_type: string; state: string; topics: Array<string>; type: string; unread?: string }
export type GroupDetail = { assignor?: string; deleted_unread?: string; lag?: string; member_count: number; members: Array<GroupMember>; name: string; partitions: Array<GroupPartition>; protocol_type: string; state: string; topics: Array<string>; type: string; unread?: string }
export type GroupMember = { assignment: Array<TopicPartitions>; client_id: string; host: string; id: string; instance_id?: string }
export type GroupPartition = { committed_offset?: string; deleted_unread?: string; end_offset?: string; lag?: string; member?: string; members?: Array<string>; partition: number; start_offset?: string; topic: string; unread?: string }
export type GuessedPeriod = { correction_ms: string; from_ms: string; until_ms: string }
export type HangingTransaction = { partition: number; start_offset: string | number }
export type ImportCheck = { advertised: Array<string>; batch_bytes_max: string; notes: Array<string>; protocols: Array<string>; topics: Array<ImportedTopic>; unfinished?: ImportProgress; unknown: Array<string> }
export type ImportProgress = { cluster_id: string; complete_at: string; selection: string }
export type ImportTail = { checksum: number; end: string; offset: string }
export type ImportTopics = { notes: Array<string>; run: string; topics: Array<ImportedTopic> }
export type ImportedTopic = { id: string; name: string; tails?: Array<ImportTail> }
export type InheritedAccess = { confirmed: boolean; without_acls: Array<string>; without_login: Array<string>; without_tls: Array<string> }
export type InitialPassword = { password: string; user: string }
export type JoinSecret = { secret: string; standalone?: boolean; unstarted?: Array<number> }
export type KafkaACL = { host?: string; operation: "all" | "read" | "write" | "create" | "delete" | "alter" | "describe" | "cluster_action" | "describe_configs" | "alter_configs" | "idempotent_write" | "create_tokens" | "describe_tokens" | "two_phase_commit"; pattern?: "literal" | "prefixed"; permission?: "allow" | "deny"; principal: string; resource_name?: string; resource_type: "topic" | "group" | "cluster" | "transactional_id" | "delegation_token" | "user" }
export type KafkaACLs = { acls: Array<KafkaACL> }
export type KeyHistory = { items: Array<Record>; next?: string }
export type KeyRecord = { other_partitions: Array<number>; record: Record }
export type LagHistory = { interval_seconds: number; now: number; peak_interval_seconds: number; times: Array<number>; topics: Array<LagSeries>; untracked: Array<string> }
export type LagSeries = { topic: string; values: Array<number | null> }
export type LeaderlessPartition = { lost: boolean; partition: number; replicas: Array<number>; stranded?: boolean; topic: string }
export type LeaderlessPartitions = { partitions: Array<LeaderlessPartition> }
export type ListenerSecurity = { acls?: string; address: string; authentication: string; name?: string; service: string; tls: string }
export type LogEntry = { app?: string; fields?: { [key: string]: string }; host?: string; message: Bytes; offset: string; partition: number; pid?: string; severity?: string; timestamp_ms: string; truncated?: boolean; unreadable?: string }
export type LogPage = { incomplete?: string; items: Array<LogEntry>; next?: string; remaining: string; scanned_records: string; tail?: string; warnings?: Array<string> }
export type LogTailEvent = { entries: Array<LogEntry>; incomplete?: string; next: string }
export type Login = { password: string; user: string }
export type LoginState = { appliance?: boolean; error?: Problem; login_required: boolean; session?: Session; waiting?: string }
export type LossPreview = { topics: Array<TopicLoss> }
export type MQTTACL = { filter: string; mosquitto?: "topic" | "pattern"; operation: "read" | "write"; permission: "allow" | "deny"; user: string }
export type MQTTACLDeletion = { filters: Array<string>; operations: Array<"read" | "write">; user: string }
export type MQTTACLs = { acls: Array<MQTTACL>; enforced: boolean }
export type MQTTClient = { address?: string; connected: boolean; connected_ms?: string; disconnect_reason?: string; disconnected_ms?: string; dropped: string; gone?: boolean; id: string; keep_alive_seconds?: number; node?: number; persistent: boolean; queued: string; subscriptions: Array<MQTTSubscription>; user?: string; version?: string }
export type MQTTDetails = { connected: string; disconnects?: Array<MQTTDisconnects>; dropped: string; enabled: boolean; hub: number; log_bytes: string; log_bytes_max: string; losses?: Array<MQTTLoss>; received: string; retained: string; sent: string; sessions: string; subscriptions: string }
export type MQTTDisconnects = { count: string; reason: string }
export type MQTTEvent = { messages: Array<MQTTMessage>; skipped: string }
export type MQTTIgnoredLogin = { address: string; client_id: string; connected: boolean; node: number; user: string }
export type MQTTIgnoredLogins = { clients: Array<MQTTIgnoredLogin>; omitted?: number; silent?: Array<number> }
export type MQTTImportMessage = { content_type?: string; correlation_data?: Bytes; expiry_seconds?: string | number; imported?: boolean; payload: Bytes; qos: number; response_topic?: string; topic: string; user_properties?: Array<MQTTUserProperty>; utf8?: boolean }
export type MQTTImportMessages = { messages: Array<MQTTImportMessage> }
export type MQTTImportTarget = { acls_max: number; allows_anonymous: boolean; caller?: string; enforces_acls: boolean; has_policy?: boolean; listening: boolean; locks_caller_out: boolean; message_bytes_max: number; network?: MQTTNetworkRule; open_without_acls: boolean; own_certificate: boolean; requires_tls: boolean; users: Array<MQTTTargetUser>; users_max: number }
export type MQTTImportUser = { hash: string; name: string }
export type MQTTImportUsers = { users: Array<MQTTImportUser> }
export type MQTTLoss = { messages: string; name: string; reason: string }
export type MQTTMessage = { content_type?: string; payload: Bytes; qos: number; retain: boolean; size: number; timestamp_ms: string; topic: string }
export type MQTTNetworkRule = { acls: boolean; login: boolean; tls: boolean }
export type MQTTPublish = { content_type?: string; payload: Bytes; qos?: number; retain?: boolean; topic: string }
export type MQTTSubscription = { filter: string; qos: number }
export type MQTTTargetUser = { admin: boolean; generated?: boolean; imported?: string; name: string }
export type MQTTUserProperty = { key: string; value: string }
export type MetricHistory = { interval_seconds: number; node: number; series: Array<MetricSeries>; times: Array<number> }
export type MetricSeries = { name: string; unit: string; values: Array<number | null> }
export type Model = { bytes: string; features: number; name: string; operators: Array<string>; outputs: Array<string>; owner: string; sha256: string; uploaded_ms: string; used_by: Array<string>; version: number }
export type NewMQTTACLs = { acls: Array<MQTTACL> }
export type NewMachine = { address: string; board: string; fingerprint: string; name: string; needs_code: boolean; seconds_left: number; version: string }
export type NewMachines = { machines: Array<NewMachine>; settings: string }
export type NewRecord = { headers?: Array<RecordHeader>; key?: Bytes; partition?: number; timestamp_ms?: string | number; tombstone?: boolean; value?: Bytes }
export type NewSchema = { id?: number; normalize?: boolean; references?: Array<SchemaReference>; schema: string; type?: string; version?: number }
export type NodeClock = { ahead_ms: string; no_vote?: "implausible" | "stopped" | "overruled"; node: number; synchronised: boolean }
export type NodeDisk = { flush_seconds: number; free_bytes: string; path: string; total_bytes: string }
export type NodeDrain = { left: boolean; node: number; waiting?: string }
export type NodeEncryption = { cipher?: string; fingerprint?: string; locked: boolean; node: number; recovery_key_id?: string; tpm: boolean; unlocked_by: Array<number> }
export type NodeEviction = { also_revoked: Array<number>; ca_keys: number; delegation_tokens: number; password_hashes: number; zookeeper_users: Array<string> }
export type NodeFlash = { kind: string; life_left_seconds?: number; life_used_percent?: number; name: string; spare?: string; written_bytes_per_day?: string }
export type NodeMachine = { appliance?: boolean; disks: Array<NodeDisk>; flash: Array<NodeFlash>; memory_available_bytes?: string; memory_limit_bytes?: string; memory_own_bytes?: string; memory_total_bytes?: string; node: number; sensors: Array<NodeSensor>; under_voltage: boolean }
export type NodeMachineResult = { error?: Problem; machine?: NodeMachine; node: number }
export type NodeMachines = { nodes: Array<NodeMachineResult> }
export type NodeScrub = { accepted: Array<DamagedFile>; bytes: string; bytes_total: string; completed_ms?: string; damage: Array<DamagedFile>; error?: string; node: number; omitted?: number; orphan_path?: string; orphans?: number; passes: number; requested: boolean; running: boolean; skipped_partitions: number }
export type NodeSecurity = { acls?: string; allow_everyone?: boolean; id: number; listeners: Array<ListenerSecurity>; skips_znode_acls?: boolean; state: "online" | "offline" | "silent" }
export type NodeSensor = { celsius: number; name: string; throttles_at_celsius?: number }
export type NodeSummary = { clock_ahead_ms: string; clock_synchronised: boolean; disk_used_percent: number; http?: string; kafka?: string; leaders: number; log_dir_failed: boolean; needed_by?: string; replicas: number; zookeeper?: string }
export type NotificationConfig = { config: { [key: string]: string } }
export type NotificationTarget = { config: { [key: string]: string }; error?: string; name: string; open: number; paused?: boolean; server: string; unsent: number }
export type NotificationTest = { checks: Array<ConnectorCheck>; ok: boolean }
export type OffsetChange = { from?: string; lag: string; partition: number; repeated: string; skipped: string; to: string; topic: string }
export type OffsetReset = { dry_run?: boolean; offset?: string | number; previewed?: Array<PreviewedOffset>; share?: boolean; shift?: string | number; timestamp_ms?: string | number; to: "earliest" | "latest" | "offset" | "time" | "shift"; topics?: Array<TopicPartitions> }
export type OffsetResetResult = { applied: boolean; lag: string; member_count: number; partitions: Array<OffsetChange>; repeated: string; skipped: string }
export type OpenTransaction = { hanging: boolean; id?: string; last_write_ms: string; partition: number; producer_epoch: number; producer_id: string; start_offset: string }
export type OpenTransactions = { transactions: Array<OpenTransaction> }
export type PageConnector = { items: Array<Connector>; next?: string; total: number }
export type PageFleetSite = { items: Array<FleetSite>; next?: string; total: number }
export type PageGroup = { items: Array<Group>; next?: string; total: number }
export type PageKafkaACL = { items: Array<KafkaACL>; next?: string; total: number }
export type PageMQTTClient = { items: Array<MQTTClient>; next?: string; total: number }
export type PageModel = { items: Array<Model>; next?: string; total: number }
export type PageNotificationTarget = { items: Array<NotificationTarget>; next?: string; total: number }
export type PageQuota = { items: Array<Quota>; next?: string; total: number }
export type PageStrayLog = { items: Array<StrayLog>; next?: string; total: number }
export type PageTopic = { items: Array<Topic>; next?: string; total: number }
export type PageTransaction = { items: Array<Transaction>; next?: string; total: number }
export type PageTransform = { items: Array<Transform>; next?: string; total: number }
export type PageUser = { items: Array<User>; next?: string; total: number }
export type PageZnodeChild = { items: Array<ZnodeChild>; next?: string; total: number }
export type PartitionCountChange = { partition_count: number }
export type PartitionRecovery = { accept_loss: boolean; empty?: boolean; topics?: Array<string> }
export type PlannedChange = { delete?: boolean; node?: number; set?: { [key: string]: string }; topic?: string; unset?: Array<string> }
export type PreviewedOffset = { from?: string | number; partition: number; to: string | number; topic: string }
export type PreviewedStart = { partition: number; start_offset: string | number }
export type Problem = { code: string; details?: Array<ProblemDetail>; message: string; status: number }
export type ProblemDetail = { location: string; message: string }
export type Produced = { records: Array<ProducedRecord> }
export type ProducedRecord = { offset: string; partition: number; timestamp_ms: string }
export type Quota = { client_id?: string; ip?: string; limits: { [key: string]: number }; user?: string; version: string }
export type QuotaChange = { client_id?: string; ip?: string; set?: { [key: string]: number }; unset?: Array<string>; user?: string; version?: string }
export type ReachReport = { steps: Array<ReachStep> }
export type ReachRequest = { address: string; settings?: { [key: string]: string }; tls?: boolean }
export type ReachStep = { detail: string; name: "dns" | "route" | "tcp" | "proxy" | "tls"; ok: boolean }
export type RebalanceAbsence = { away_seconds: number; directory?: string; left_seconds: number; node: number }
export type RebalanceControl = { paused: boolean }
export type RebalanceMove = { adding: Array<number>; in_sync: Array<number>; partition: number; removing: Array<number>; replicas: Array<number>; topic: string }
export type RebalanceStatus = { absent: Array<RebalanceAbsence>; events: Array<ClusterEvent>; moving: Array<RebalanceMove>; moving_count: number; moving_max: number; paused: boolean; waiting: Array<RebalanceWaiting>; waiting_count: number }
export type RebalanceWaiting = { in_sync: Array<number>; lost: Array<number>; partition: number; reason: string; replicas: Array<number>; topic: string; wanted_replicas: number }
export type Record = { headers?: Array<RecordHeader>; key?: Bytes; key_schema?: RecordSchema; offset: string; partition: number; size_bytes: number; timestamp_ms: string; truncated?: boolean; unreadable?: string; value?: Bytes; value_schema?: RecordSchema }
export type RecordBatch = { records: Array<NewRecord> }
export type RecordHeader = { key: Bytes; value?: Bytes }
export type RecordPage = { incomplete?: string; items: Array<Record>; jq_failures?: FilterFailures; jq_warnings?: FilterWarnings; next?: string; remaining: string; scanned_bytes: string; scanned_records: string }
export type RecordSchema = { error?: string; guid?: string; id?: number; type?: string }
export type RecoveryNode = { host: string; node: number }
export type RecoveryPlan = { absent: Array<RecoveryNode>; ensemble: string; fence?: string; losses: Array<string>; newest?: RecoveryNode; node: number; quorum: boolean; recovery_refusal?: string; rejoin_refusal?: string; rivals: Array<RecoveryNode> }
export type RecoveryRequest = { off: Array<number> }
export type RefusedClient = { address: string; client_id?: string; connections: number; idle_seconds?: number; missing_acl?: string; node: number; reason: string; service: string; tls?: boolean; user?: string }
export type Remedy = { action?: string; command?: string; page?: string; path?: string }
export type ReplicaChange = { from: Array<number>; partition: number; to: Array<number> }
export type ReplicationChange = { dry_run?: boolean; replication_factor: number }
export type ReplicationPlan = { partitions: Array<ReplicaChange> }
export type ResolvedFinding = { code: string; grade: "bad"; node: number; resolved: string; since: string; subject: string; text: string }
export type ResolvedFindings = { findings: Array<ResolvedFinding> }
export type RestoreResult = { notes: Array<string> }
export type Rights = { operations: Array<string> }
export type Schema = { guid: string; id: number; imports?: Array<SchemaImport>; references?: Array<SchemaReference>; schema: string; subject?: string; type: string; version?: number }
export type SchemaCheck = { compatible: boolean; reasons?: Array<string> }
export type SchemaImport = { name: string; text: string }
export type SchemaReference = { name: string; subject: string; version: number }
export type SchemaRegistry = { compatibility: string; enabled: boolean; mirror?: string; mode: string; subjects: Array<SchemaSubjectSummary> }
export type SchemaSettings = { compatibility?: string; force?: boolean; mode?: string }
export type SchemaSubject = { compatibility: string; mode: string; name: string; versions: Array<SchemaVersion> }
export type SchemaSubjectSummary = { compatibility: string; deleted?: boolean; latest_id: number; latest_version: number; name: string; type: string; versions: number }
export type SchemaVersion = { deleted?: boolean; id: number; type: string; version: number }
export type ScrubRequest = { accept_loss?: boolean; topic?: string; znodes?: boolean }
export type ScrubStatus = { nodes: Array<NodeScrub> }
export type SecurityChange = { applied: boolean; offline: Array<number>; omitted?: number; policy: SecurityPolicy; refused: Array<RefusedClient>; secured_node_port?: boolean; unchanged?: boolean; unconfirmed: Array<number>; zoo_cfg?: boolean }
export type SecurityEnabling = { dry_run?: boolean; force?: boolean; no_acls?: boolean; no_authentication?: boolean; no_tls?: boolean; open_node_port?: boolean; transition?: boolean }
export type SecurityPolicy = { acls: "off" | "transition" | "required"; authentication: "off" | "transition" | "required"; open_node_port?: boolean; tls: "off" | "transition" | "required" }
export type SecurityStatus = { findings: Array<Finding>; inherited?: InheritedAccess; node_port_authentication?: string; nodes: Array<NodeSecurity>; policy?: SecurityPolicy }
export type SelectedMachine = { address: string; code?: string; fingerprint: string }
export type Series = { incomplete?: string; interval_ms: string; jq_failures?: FilterFailures; lines?: Array<SeriesLine>; more_fields?: Array<FieldSeries>; omitted_keys?: Array<Bytes>; omitted_values?: string; points: Array<SeriesPoint>; sampled: boolean; scanned_records: string; skipped_records: string }
export type SeriesLine = { interval_ms: string; key?: Bytes; points: Array<SeriesPoint> }
export type SeriesPoint = { count: string; max: number; mean: number; min: number; timestamp_ms: string }
export type Session = { appliance?: boolean; local: boolean; method: "anonymous" | "password" | "certificate" | "cookie" | "socket"; node: number; operator?: boolean; rescue?: boolean; role?: "viewer" | "admin"; secret?: string; user?: string }
export type Setting = { doc?: string; has_effect: boolean; inherited?: string; name: string; read_only: boolean; required?: boolean; sensitive: boolean; source: "topic" | "group" | "node" | "cluster" | "file" | "default"; type: string; value?: string }
export type Settings = { node?: number; settings: Array<Setting> }
export type SettingsChange = { dry_run?: boolean; set?: { [key: string]: string }; unset?: Array<string> }
export type Site = { name: string }
export type SiteChange = { action: "create" | "update" | "delete" | "release"; blocked?: boolean; fields?: Array<SiteField>; loss?: string; resource: string }
export type SiteExport = { omitted?: Array<string>; tables: Array<SiteTable> }
export type SiteFault = { key?: string; message: string; table: number }
export type SiteField = { from: string; key: string; to: string }
export type SitePlan = { applied: boolean; changes: Array<SiteChange>; faults?: Array<SiteFault>; needed_files?: Array<string>; skipped?: string; unmanaged?: Array<string>; unrecorded?: boolean; version?: string }
export type SiteTable = { kind: string; list?: boolean; name?: string; values: { [key: string]: string } }
export type SiteUpload = { adopt?: boolean; allow_loss?: Array<string>; content: string; dry_run?: boolean; files?: { [key: string]: string }; name: string; variables?: string; version?: string }
export type StrayLog = { bytes: string; name: string; partition: number; reason?: string; topic: string }
export type StreamError = { error: Problem }
export type SummaryColumn = { name: string; type: "time" | "text" | "number" }
export type SummaryEvent = { columns?: Array<SummaryColumn>; progress?: SummaryProgress; report?: SummaryReport; rows?: Array<Array<string | null>>; text?: string }
export type SummaryProgress = { bytes: string; done: number; records: string }
export type SummaryReport = { matched_records: string; notes: Array<string>; rows: string; scanned_records: string; skipped: Array<SummarySkip> }
export type SummarySkip = { count: string; field?: string; offset: string; partition: number; reason: string }
export type TailEvent = { incomplete?: string; jq_failures?: FilterFailures; jq_warnings?: FilterWarnings; next: string; records: Array<Record> }
export type TimeConfirmation = { time_ms: string | number }
export type Topic = { id: string; internal: boolean; name: string; offline_partitions: number; partition_count: number; records?: string; replication_factor: number; retention?: string; size_bytes?: string; under_replicated_partitions: number }
export type TopicCreated = { id: string; name: string; partition_count?: number; replication_factor?: number }
export type TopicCreation = { name: string; partition_count?: number; replication_factor?: number; settings?: { [key: string]: string } }
export type TopicDetail = { id: string; internal: boolean; name: string; offline_partitions: number; partition_count: number; partitions: Array<TopicPartition>; records?: string; replication_factor: number; retention?: string; size_bytes?: string; under_replicated_partitions: number }
export type TopicLoss = { loses: boolean; records?: string; text: string; topic: string; warns: boolean }
export type TopicPartition = { end_offset?: string; leader?: number; leader_epoch: number; partition: number; replicas: Array<TopicReplica>; size_bytes?: string; start_offset?: string }
export type TopicPartitions = { partitions?: Array<number>; topic: string }
export type TopicReplica = { in_sync: boolean; move?: "adding" | "removing"; node: number; offline: boolean; size_bytes?: string }
export type Transaction = { id: string; producer_epoch: number; producer_id: string; started_ms?: string; state: string; timeout_ms: string; topics: Array<TopicPartitions> }
export type Transform = { anomalies: Array<TransformAnomaly>; commit_interval_ms: string; creator: string; dead_letters: string; editable: boolean; error?: string; files: Array<number>; findings: Array<TransformFinding>; from: string; models: Array<string>; name: string; node: number; progress?: TransformProgress; routes: Array<string>; start: "earliest" | "latest"; state: "RUNNING" | "PAUSED" | "STOPPED" | "FAILED" | "UNASSIGNED"; step_types: Array<string>; steps?: string; to: string; version?: string }
export type TransformAnomaly = { field: string; into: string }
export type TransformCreation = { commit_interval_ms?: string | number; dead_letters?: string; from?: string; jq?: string; name: string; paused?: boolean; start?: "earliest" | "latest"; steps?: string; to?: string }
export type TransformDraft = { from?: string; jq?: string; limit?: number; name?: string; records?: Array<TransformInput>; steps?: string }
export type TransformFinding = { bad: boolean; code: string; effect?: "dropped" | "gap" | "repeated" | "altered" | "dead-lettered"; records?: string; subject: string; text: string }
export type TransformHeader = { key: string; value?: Bytes }
export type TransformInput = { headers?: Array<TransformHeader>; key?: Bytes; timestamp_ms?: string | number; value?: Bytes }
export type TransformOutput = { headers: Array<TransformHeader>; key?: Bytes; offset: string; partition: number; reason?: string; timestamp_ms: string; topic?: string; value?: Bytes }
export type TransformPreview = { anomalies: number; errors: Array<TransformOutput>; filtered: number; late: number; read: number; records: Array<TransformOutput>; truncated: boolean; warnings: Array<TransformFinding> }
export type TransformProgress = { anomalies: string; committed_ms: string; errors: string; evicted: string; filtered: string; lag: string; late: string; lost: string; open?: string; read: string; written: string }
export type TransformUpdate = { commit_interval_ms?: string | number; dead_letters?: string; from?: string; jq?: string; steps?: string; take_over?: boolean; to?: string; version?: string }
export type Trim = { all?: boolean; before_offset?: string | number; before_timestamp_ms?: string | number; dry_run?: boolean; partitions?: Array<number>; previewed?: Array<PreviewedStart> }
export type TrimResult = { deleted: string; loss?: TopicLoss; note?: string; partitions: Array<TrimmedPartition> }
export type TrimmedPartition = { deleted: string; partition: number; start_offset: string }
export type UnlockRevocation = { node: number; pending: Array<number> }
export type UpdateFile = { board: string; bytes: string | number; sha256: string; version: string }
export type User = { certificate: boolean; generated?: boolean; ignored_mqtt_logins?: MQTTIgnoredLogins; mechanisms: Array<string>; mqtt_only?: boolean; name: string; role: "none" | "viewer" | "admin"; zookeeper: boolean }
export type UserCertificate = { ca: string; key: string }
export type UserCreation = { name: string; password?: string; password_hash?: string; role?: "none" | "viewer" | "admin"; zookeeper?: boolean }
export type UserUpdate = { password?: string; password_hash?: string; role?: "none" | "viewer" | "admin"; zookeeper?: boolean }
export type Znode = { data?: Bytes; path: string; stat: ZnodeStat }
export type ZnodeACE = { id: string; permissions: Array<"read" | "write" | "create" | "delete" | "admin">; scheme: string }
export type ZnodeACL = { acl: Array<ZnodeACE>; czxid?: string | number; version: number }
export type ZnodeChild = { name: string; stat?: ZnodeStat }
export type ZnodeCreation = { acl?: Array<ZnodeACE>; container?: boolean; data?: Bytes; parents?: boolean; path: string; sequential?: boolean; ttl_ms?: string | number }
export type ZnodeDeletion = { deleted: number }
export type ZnodeEvent = { path: string; type: "created" | "deleted" | "data_changed" | "children_changed" }
export type ZnodeExport = { acl?: Array<ZnodeACE>; container?: boolean; data?: Bytes; path: string; ttl_ms?: string }
export type ZnodeFeatures = { ttl: boolean }
export type ZnodeImport = { created: number; skipped: number; updated: number }
export type ZnodeMatch = { in_data: boolean; in_name: boolean; path: string }
export type ZnodeSearch = { denied: number; items: Array<ZnodeMatch>; next?: string; scanned: number }
export type ZnodeStat = { aversion: number; ctime_ms: string; cversion: number; czxid: string; data_length: number; ephemeral_owner: string; mtime_ms: string; mzxid: string; num_children: number; pzxid: string; version: number }
export type ZnodeUpdate = { czxid?: string | number; data?: Bytes; version: number }

export interface Routes {
  "DELETE /acls": { args: { query: { principal: string; operation: "all" | "read" | "write" | "create" | "delete" | "alter" | "describe" | "cluster_action" | "describe_configs" | "alter_configs" | "idempotent_write" | "create_tokens" | "describe_tokens" | "two_phase_commit"; resource_type: "topic" | "group" | "cluster" | "transactional_id" | "delegation_token" | "user"; resource_name?: string; pattern?: "literal" | "prefixed"; permission?: "allow" | "deny"; host?: string } }; result: undefined }
  "GET /acls": { args: { query?: { limit?: number | string; after?: string; principal?: string; resource_type?: "topic" | "group" | "cluster" | "transactional_id" | "delegation_token" | "user"; resource_name?: string } }; result: PageKafkaACL }
  "POST /acls": { args: { query?: { dry_run?: boolean }; body: KafkaACLs }; result: undefined }
  "GET /appliance": { args: {  }; result: ApplianceStatus }
  "GET /appliance/disks": { args: {  }; result: ApplianceDisks }
  "POST /appliance/disks/move": { args: { body: ApplianceMoveRequest }; result: undefined }
  "POST /appliance/encryption": { args: { body: EncryptionRequest }; result: undefined }
  "GET /appliance/licences": { args: {  }; result: undefined }
  "GET /appliance/log": { args: {  }; result: undefined }
  "GET /appliance/network": { args: {  }; result: ApplianceNetwork }
  "PUT /appliance/network": { args: { body: ApplianceNetwork }; result: undefined }
  "POST /appliance/peers": { args: { body: AppliancePeer }; result: undefined }
  "POST /appliance/power-off": { args: {  }; result: undefined }
  "POST /appliance/reach": { args: { body: ReachRequest }; result: ReachReport }
  "POST /appliance/reboot": { args: {  }; result: undefined }
  "POST /appliance/reset": { args: { body: ApplianceReset }; result: undefined }
  "GET /appliance/settings": { args: {  }; result: ApplianceSettings }
  "PUT /appliance/settings": { args: { body: ApplianceSettings }; result: undefined }
  "POST /appliance/settings/confirmation": { args: {  }; result: undefined }
  "PUT /appliance/time": { args: { body: ApplianceTime }; result: undefined }
  "POST /appliance/update": { args: {  }; result: undefined }
  "GET /audit/key": { args: {  }; result: AuditKey }
  "POST /audit/key": { args: {  }; result: AuditKey }
  "POST /audit/origins": { args: {  }; result: AuditOrigins }
  "POST /backup": { args: { query?: { unencrypted?: boolean } }; result: undefined }
  "GET /ca": { args: {  }; result: ClusterCA }
  "POST /ca/rotation": { args: { body: CARotationRequest }; result: CARotation }
  "GET /clients": { args: {  }; result: ClientChoices }
  "GET /clients/{client}": { args: { path: { client: string }; query?: { user?: string; listener?: string } }; result: ClientSettings }
  "GET /cluster": { args: {  }; result: ClusterStatus }
  "DELETE /cluster/drain": { args: {  }; result: undefined }
  "GET /cluster/drain": { args: {  }; result: DrainPreview }
  "POST /cluster/drain": { args: {  }; result: NodeDrain }
  "GET /cluster/encryption": { args: { query?: { check?: boolean } }; result: ClusterEncryption }
  "DELETE /cluster/encryption/{id}": { args: { path: { id: number | string } }; result: undefined }
  "POST /cluster/invitation": { args: { body?: ClusterInviting }; result: ClusterInvitation }
  "POST /cluster/join": { args: { body: ClusterJoining }; result: undefined }
  "PUT /cluster/leader": { args: { body: ClusterLeader }; result: undefined }
  "GET /cluster/new-machines": { args: { query?: { address?: string } }; result: NewMachines }
  "POST /cluster/new-machines/adoption": { args: { body: Adoption }; result: AdoptedNode }
  "POST /cluster/new-machines/blink": { args: { body: SelectedMachine }; result: undefined }
  "DELETE /cluster/nodes/{id}": { args: { path: { id: number | string } }; result: undefined }
  "POST /cluster/nodes/{id}/eviction": { args: { path: { id: number | string } }; result: NodeEviction }
  "POST /cluster/nodes/{id}/promotion": { args: { path: { id: number | string } }; result: undefined }
  "POST /cluster/reconfiguration": { args: { body: ClusterReconfiguration }; result: undefined }
  "GET /cluster/recovery": { args: {  }; result: RecoveryPlan }
  "POST /cluster/recovery": { args: { body: RecoveryRequest }; result: undefined }
  "POST /cluster/rejoin": { args: {  }; result: undefined }
  "GET /cluster/secret": { args: {  }; result: JoinSecret }
  "POST /cluster/secret/rotation": { args: {  }; result: JoinSecret }
  "GET /cluster/time": { args: {  }; result: ClusterTime }
  "PUT /cluster/time": { args: { body: TimeConfirmation }; result: ClusterTime }
  "POST /cluster/time/confirm": { args: { body: TimeConfirmation }; result: ClusterTime }
  "DELETE /cluster/update": { args: {  }; result: undefined }
  "GET /cluster/update": { args: {  }; result: ClusterUpdate }
  "PUT /cluster/update": { args: { body: ClusterUpdateRequest }; result: undefined }
  "POST /cluster/update/files": { args: {  }; result: UpdateFile }
  "GET /connector-backlogs": { args: { query?: { name?: string } }; result: Backlogs }
  "POST /connector-tests": { args: { body: ConnectorDraft }; result: ConnectorTest }
  "GET /connector-types": { args: {  }; result: ConnectorTypes }
  "POST /connector-validations": { args: { body: ConnectorCreation }; result: undefined }
  "GET /connectors": { args: { query?: { limit?: number | string; after?: string } }; result: PageConnector }
  "POST /connectors": { args: { body: ConnectorCreation }; result: ConnectorConfig }
  "DELETE /connectors/{name}": { args: { path: { name: string } }; result: undefined }
  "GET /connectors/{name}": { args: { path: { name: string } }; result: Connector }
  "POST /connectors/{name}/acknowledge": { args: { path: { name: string } }; result: undefined }
  "GET /connectors/{name}/config": { args: { path: { name: string } }; result: ConnectorConfig }
  "PATCH /connectors/{name}/config": { args: { path: { name: string }; body: ConnectorUpdate }; result: ConnectorConfig }
  "PUT /connectors/{name}/config": { args: { path: { name: string }; body: ConnectorSettings }; result: ConnectorConfig }
  "POST /connectors/{name}/loss-previews": { args: { path: { name: string }; body: ConnectorChange }; result: ConnectorLoss }
  "POST /connectors/{name}/pause": { args: { path: { name: string } }; result: undefined }
  "POST /connectors/{name}/restart": { args: { path: { name: string } }; result: undefined }
  "POST /connectors/{name}/resume": { args: { path: { name: string } }; result: undefined }
  "POST /connectors/{name}/stop": { args: { path: { name: string } }; result: undefined }
  "POST /connectors/{name}/test": { args: { path: { name: string } }; result: ConnectorTest }
  "GET /doctor": { args: {  }; result: DoctorReport }
  "POST /downloads": { args: { body: DownloadRequest }; result: DownloadTicket }
  "GET /downloads/{ticket}": { args: { path: { ticket: string } }; result: undefined }
  "GET /downloads/{ticket}/outcome": { args: { path: { ticket: string } }; result: DownloadOutcome }
  "GET /findings/resolved": { args: {  }; result: ResolvedFindings }
  "DELETE /fleet/link": { args: {  }; result: undefined }
  "GET /fleet/link": { args: {  }; result: FleetLink }
  "PUT /fleet/link": { args: { body: FleetLinkSettings }; result: undefined }
  "POST /fleet/link/probe": { args: {  }; result: undefined }
  "POST /fleet/link/resume": { args: {  }; result: undefined }
  "GET /fleet/sites": { args: { query?: { limit?: number | string; after?: string } }; result: PageFleetSite }
  "GET /groups": { args: { query?: { limit?: number | string; after?: string; filter?: string; topic?: string; idle_seconds?: number | string } }; result: PageGroup }
  "DELETE /groups/{group}": { args: { path: { group: string } }; result: undefined }
  "GET /groups/{group}": { args: { path: { group: string } }; result: GroupDetail }
  "POST /groups/{group}/acknowledge": { args: { path: { group: string } }; result: undefined }
  "GET /groups/{group}/lag": { args: { path: { group: string } }; result: LagHistory }
  "DELETE /groups/{group}/offsets/{topic}": { args: { path: { group: string; topic: string }; query?: { partition?: Array<number | string> } }; result: undefined }
  "POST /groups/{group}/reset": { args: { path: { group: string }; body: OffsetReset }; result: OffsetResetResult }
  "GET /groups/{group}/settings": { args: { path: { group: string } }; result: Settings }
  "PATCH /groups/{group}/settings": { args: { path: { group: string }; body: SettingsChange }; result: undefined }
  "GET /initial-password": { args: {  }; result: InitialPassword }
  "GET /leaderless-partitions": { args: {  }; result: LeaderlessPartitions }
  "POST /leaderless-partitions/recovery": { args: { body: PartitionRecovery }; result: LeaderlessPartitions }
  "POST /lockouts/{user}/acknowledge": { args: { path: { user: string } }; result: undefined }
  "POST /loss-previews": { args: { body: PlannedChange }; result: LossPreview }
  "GET /machine": { args: { query?: { node?: number | string } }; result: NodeMachine }
  "GET /machine/history": { args: { query?: { node?: number | string; minutes?: number | string } }; result: MetricHistory }
  "GET /machines": { args: {  }; result: NodeMachines }
  "GET /models": { args: { query?: { limit?: number | string; after?: string } }; result: PageModel }
  "DELETE /models/{name}": { args: { path: { name: string } }; result: undefined }
  "GET /models/{name}": { args: { path: { name: string } }; result: Model }
  "PUT /models/{name}": { args: { path: { name: string } }; result: Model }
  "GET /mqtt": { args: {  }; result: MQTTDetails }
  "POST /mqtt/acknowledge": { args: {  }; result: undefined }
  "DELETE /mqtt/acls": { args: { query?: { user?: string; permission?: "allow" | "deny"; operation?: "read" | "write"; filter?: string } }; result: MQTTACLs }
  "GET /mqtt/acls": { args: { query?: { user?: string; permission?: "allow" | "deny"; operation?: "read" | "write"; filter?: string } }; result: MQTTACLs }
  "POST /mqtt/acls": { args: { query?: { dry_run?: boolean }; body: NewMQTTACLs }; result: MQTTACLs }
  "POST /mqtt/acls/deletion": { args: { body: MQTTACLDeletion }; result: MQTTACLs }
  "DELETE /mqtt/clients": { args: { query: { id: string; session?: boolean } }; result: undefined }
  "GET /mqtt/clients": { args: { query?: { limit?: number | string; after?: string; id?: string; search?: string; connected?: boolean; gone?: boolean } }; result: PageMQTTClient }
  "GET /mqtt/ignored-logins": { args: {  }; result: MQTTIgnoredLogins }
  "GET /mqtt/import": { args: {  }; result: MQTTImportTarget }
  "GET /mqtt/import/retained": { args: {  }; result: MQTTImportMessages }
  "POST /mqtt/import/retained": { args: { body: MQTTImportMessages }; result: undefined }
  "POST /mqtt/import/users": { args: { body: MQTTImportUsers }; result: undefined }
  "POST /mqtt/messages": { args: { body: MQTTPublish }; result: undefined }
  "GET /mqtt/retained": { args: { query?: { filter?: string; truncate?: number | string } }; result: MQTTEvent }
  "GET /mqtt/tail": { args: { query?: { filter?: string; truncate?: number | string; retained?: boolean } }; result: MQTTEvent }
  "GET /notifications": { args: { query?: { limit?: number | string; after?: string } }; result: PageNotificationTarget }
  "DELETE /notifications/{name}": { args: { path: { name: string } }; result: undefined }
  "PUT /notifications/{name}": { args: { path: { name: string }; query?: { replace?: boolean }; body: NotificationConfig }; result: undefined }
  "POST /notifications/{name}/resume": { args: { path: { name: string } }; result: undefined }
  "POST /notifications/{name}/test": { args: { path: { name: string } }; result: NotificationTest }
  "GET /openapi.json": { args: {  }; result: {  } }
  "DELETE /quotas": { args: { query?: { user?: string; client_id?: string; ip?: string; version?: string } }; result: undefined }
  "GET /quotas": { args: { query?: { limit?: number | string; after?: string } }; result: PageQuota }
  "PATCH /quotas": { args: { body: QuotaChange }; result: undefined }
  "GET /rebalance": { args: {  }; result: RebalanceStatus }
  "PUT /rebalance": { args: { body: RebalanceControl }; result: undefined }
  "POST /recovery-keys": { args: {  }; result: GeneratedRecoveryKey }
  "DELETE /restore": { args: {  }; result: undefined }
  "POST /restore": { args: { query?: { keep_expired?: boolean; replace_znodes?: boolean; bytes?: number | string; batch_bytes_max?: number | string } }; result: RestoreResult }
  "POST /restore/contents": { args: {  }; result: BackupContents }
  "POST /restore/import/check": { args: { query?: { run?: string; bytes?: number | string; tree_bytes?: number | string; needs_logins?: boolean; needs_acls?: boolean } }; result: ImportCheck }
  "POST /restore/import/finish": { args: { query?: { run?: string; bytes?: number | string; tree_bytes?: number | string; needs_logins?: boolean; needs_acls?: boolean } }; result: RestoreResult }
  "POST /restore/import/records": { args: { query: { run: string } }; result: undefined }
  "POST /restore/import/settle": { args: { query?: { run?: string; bytes?: number | string; tree_bytes?: number | string; needs_logins?: boolean; needs_acls?: boolean } }; result: undefined }
  "POST /restore/import/topics": { args: { query: { run?: string; bytes?: number | string; tree_bytes?: number | string; needs_logins?: boolean; needs_acls?: boolean; selection?: string; complete_at: number | string; tails?: boolean } }; result: ImportTopics }
  "POST /restore/topic": { args: { query: { topic: string; as: string; bytes?: number | string; batch_bytes_max?: number | string } }; result: RestoreResult }
  "GET /rights": { args: { query: { resource_type: "topic" | "group" | "transactional_id" | "cluster"; resource_name?: string } }; result: Rights }
  "GET /schemas": { args: { query?: { deleted?: boolean } }; result: SchemaRegistry }
  "PATCH /schemas": { args: { body: SchemaSettings }; result: SchemaSettings }
  "POST /schemas/acknowledge": { args: {  }; result: undefined }
  "GET /schemas/guids/{guid}": { args: { path: { guid: string } }; result: Schema }
  "GET /schemas/ids/{id}": { args: { path: { id: number | string } }; result: Schema }
  "DELETE /schemas/subjects/{subject}": { args: { path: { subject: string }; query?: { permanent?: boolean } }; result: DeletedSchemas }
  "GET /schemas/subjects/{subject}": { args: { path: { subject: string } }; result: SchemaSubject }
  "PATCH /schemas/subjects/{subject}": { args: { path: { subject: string }; body: SchemaSettings }; result: SchemaSettings }
  "POST /schemas/subjects/{subject}/check": { args: { path: { subject: string }; body: NewSchema }; result: SchemaCheck }
  "POST /schemas/subjects/{subject}/versions": { args: { path: { subject: string }; body: NewSchema }; result: Schema }
  "DELETE /schemas/subjects/{subject}/versions/{version}": { args: { path: { subject: string; version: string }; query?: { permanent?: boolean } }; result: DeletedSchemas }
  "GET /schemas/subjects/{subject}/versions/{version}": { args: { path: { subject: string; version: string } }; result: Schema }
  "GET /scrub": { args: {  }; result: ScrubStatus }
  "POST /scrub": { args: { body?: ScrubRequest }; result: ScrubStatus }
  "GET /security": { args: {  }; result: SecurityStatus }
  "POST /security/access/confirm": { args: {  }; result: undefined }
  "POST /security/access/end": { args: { body: AccessEnding }; result: SecurityChange }
  "DELETE /security/policy": { args: {  }; result: SecurityChange }
  "PUT /security/policy": { args: { body: SecurityEnabling }; result: SecurityChange }
  "DELETE /session": { args: {  }; result: undefined }
  "GET /session": { args: {  }; result: Session }
  "POST /session": { args: { body: Login }; result: Session }
  "GET /session/state": { args: {  }; result: LoginState }
  "GET /settings": { args: { query?: { node?: number | string } }; result: Settings }
  "PATCH /settings": { args: { query?: { node?: number | string }; body: SettingsChange }; result: undefined }
  "GET /site": { args: {  }; result: Site }
  "PUT /site": { args: { body: Site }; result: Site }
  "GET /site-file": { args: {  }; result: SiteExport }
  "POST /site-file": { args: {  }; result: SitePlan }
  "GET /site-file/text": { args: {  }; result: undefined }
  "POST /site-file/text": { args: { body: SiteUpload }; result: SitePlan }
  "GET /site-file/{kind}/{name}": { args: { path: { kind: string; name: string } }; result: undefined }
  "GET /stray-logs": { args: { query?: { limit?: number | string; after?: string } }; result: PageStrayLog }
  "DELETE /stray-logs/{name}": { args: { path: { name: string } }; result: undefined }
  "GET /stray-logs/{name}/records": { args: { path: { name: string } }; result: undefined }
  "GET /support-bundle": { args: {  }; result: undefined }
  "GET /topics": { args: { query?: { limit?: number | string; after?: string; filter?: string; internal?: boolean } }; result: PageTopic }
  "POST /topics": { args: { body: TopicCreation }; result: TopicCreated }
  "DELETE /topics/{topic}": { args: { path: { topic: string } }; result: undefined }
  "GET /topics/{topic}": { args: { path: { topic: string } }; result: TopicDetail }
  "GET /topics/{topic}/audit": { args: { path: { topic: string }; query?: { partition?: number | string } }; result: Audit }
  "POST /topics/{topic}/audit": { args: { path: { topic: string }; query?: { partition?: number | string } }; result: Audit }
  "GET /topics/{topic}/audit/{partition}/consistency": { args: { path: { topic: string; partition: number | string }; query: { size?: number | string; from: number | string } }; result: AuditProof }
  "GET /topics/{topic}/audit/{partition}/proof": { args: { path: { topic: string; partition: number | string }; query: { size?: number | string; offset: number | string } }; result: AuditProof }
  "GET /topics/{topic}/audit/{partition}/tree": { args: { path: { topic: string; partition: number | string } }; result: AuditTree }
  "GET /topics/{topic}/export": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; isolation?: "read_committed" | "read_uncommitted"; schema?: string; schema_version?: number | string; schema_message?: string; from_offset?: number | string; to_offset?: number | string; from_time?: string; to_time?: string; time_zone?: string; format?: "jsonl" | "csv"; fields?: Array<string>; all_fields?: boolean; header_only?: boolean; decimal?: "point" | "comma"; skip_unreadable?: boolean; skip_failed?: boolean; strict?: boolean } }; result: undefined }
  "GET /topics/{topic}/key": { args: { path: { topic: string }; query: { key: string; base64?: boolean; at?: string; partition?: Array<number | string>; decode?: boolean; truncate?: number | string; schema?: string; schema_version?: number | string; schema_message?: string } }; result: KeyRecord }
  "GET /topics/{topic}/key/history": { args: { path: { topic: string }; query: { key: string; base64?: boolean; at?: string; partition?: Array<number | string>; decode?: boolean; truncate?: number | string; schema?: string; schema_version?: number | string; schema_message?: string; order?: "oldest" | "newest"; limit?: number | string; after?: string } }; result: KeyHistory }
  "GET /topics/{topic}/logs": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; host?: Array<string>; app?: Array<string>; severity?: string; search?: string; match_case?: boolean; from_time?: string; time_zone?: string; key_filter?: string; jq?: string; truncate?: number | string; isolation?: "read_committed" | "read_uncommitted"; to_time?: string; order?: "oldest" | "newest"; after?: string; limit?: number | string } }; result: LogPage }
  "GET /topics/{topic}/logs/pages": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; host?: Array<string>; app?: Array<string>; severity?: string; search?: string; match_case?: boolean; from_time?: string; time_zone?: string; key_filter?: string; jq?: string; truncate?: number | string; isolation?: "read_committed" | "read_uncommitted"; to_time?: string; order?: "oldest" | "newest"; after?: string; limit?: number | string } }; result: LogPage }
  "GET /topics/{topic}/logs/tail": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; host?: Array<string>; app?: Array<string>; severity?: string; search?: string; match_case?: boolean; from_time?: string; time_zone?: string; key_filter?: string; jq?: string; truncate?: number | string; isolation?: "read_committed" | "read_uncommitted"; last?: number | string; after?: string } }; result: LogTailEvent }
  "POST /topics/{topic}/partitions": { args: { path: { topic: string }; body: PartitionCountChange }; result: undefined }
  "GET /topics/{topic}/records": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; isolation?: "read_committed" | "read_uncommitted"; schema?: string; schema_version?: number | string; schema_message?: string; from_offset?: number | string; to_offset?: number | string; from_time?: string; to_time?: string; time_zone?: string; scan_ms?: number | string; order?: "oldest" | "newest"; limit?: number | string; after?: string; truncate?: number | string; stop_at_open?: boolean } }; result: RecordPage }
  "POST /topics/{topic}/records": { args: { path: { topic: string }; body: RecordBatch }; result: Produced }
  "PUT /topics/{topic}/replication-factor": { args: { path: { topic: string }; body: ReplicationChange }; result: ReplicationPlan }
  "GET /topics/{topic}/series": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; isolation?: "read_committed" | "read_uncommitted"; schema?: string; schema_version?: number | string; schema_message?: string; from_offset?: number | string; to_offset?: number | string; from_time?: string; to_time?: string; time_zone?: string; skip_unreadable?: boolean; field?: string; more_fields?: string; time_field?: string; scan_ms?: number | string; exact?: boolean; exact_ms?: number | string; points?: number | string; lines?: number | string } }; result: Series }
  "GET /topics/{topic}/settings": { args: { path: { topic: string } }; result: Settings }
  "PATCH /topics/{topic}/settings": { args: { path: { topic: string }; body: SettingsChange }; result: undefined }
  "GET /topics/{topic}/summary": { args: { path: { topic: string }; query?: { field?: Array<string>; fields?: Array<string>; by?: Array<string>; every?: string; day_start?: string; time_zone?: string; from_time?: string; to_time?: string; time_field?: string; time_format?: string; partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; strict?: boolean; decimal?: "point" | "comma"; isolation?: "read_committed" | "read_uncommitted"; skip_unreadable?: boolean; schema?: string; schema_version?: number | string; schema_message?: string; format?: "json" | "csv" } }; result: undefined }
  "GET /topics/{topic}/summary/stream": { args: { path: { topic: string }; query?: { field?: Array<string>; fields?: Array<string>; by?: Array<string>; every?: string; day_start?: string; time_zone?: string; from_time?: string; to_time?: string; time_field?: string; time_format?: string; partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; strict?: boolean; decimal?: "point" | "comma"; isolation?: "read_committed" | "read_uncommitted"; skip_unreadable?: boolean; schema?: string; schema_version?: number | string; schema_message?: string; format?: "cells" | "csv" | "jsonl" } }; result: SummaryEvent }
  "GET /topics/{topic}/tail": { args: { path: { topic: string }; query?: { partition?: Array<number | string>; search?: string; match_case?: boolean; key?: string; key_filter?: string; jq?: string; decode?: boolean; isolation?: "read_committed" | "read_uncommitted"; schema?: string; schema_version?: number | string; schema_message?: string; last?: number | string; after?: string; truncate?: number | string } }; result: TailEvent }
  "GET /topics/{topic}/transactions": { args: { path: { topic: string } }; result: OpenTransactions }
  "POST /topics/{topic}/transactions/abort": { args: { path: { topic: string }; body: HangingTransaction }; result: undefined }
  "POST /topics/{topic}/trim": { args: { path: { topic: string }; body: Trim }; result: TrimResult }
  "POST /topics/{topic}/value": { args: { path: { topic: string }; query?: { key?: string; partition?: number | string; time?: string } }; result: ProducedRecord }
  "GET /transactions": { args: { query?: { limit?: number | string; after?: string; filter?: string; open?: boolean } }; result: PageTransaction }
  "GET /transactions/{id}": { args: { path: { id: string } }; result: Transaction }
  "POST /transactions/{id}/abort": { args: { path: { id: string } }; result: undefined }
  "POST /transform-previews": { args: { body: TransformDraft }; result: TransformPreview }
  "GET /transforms": { args: { query?: { limit?: number | string; after?: string } }; result: PageTransform }
  "POST /transforms": { args: { body: TransformCreation }; result: Transform }
  "DELETE /transforms/{name}": { args: { path: { name: string } }; result: undefined }
  "GET /transforms/{name}": { args: { path: { name: string } }; result: Transform }
  "PATCH /transforms/{name}": { args: { path: { name: string }; body: TransformUpdate }; result: Transform }
  "POST /transforms/{name}/acknowledge": { args: { path: { name: string } }; result: undefined }
  "POST /transforms/{name}/loss-previews": { args: { path: { name: string }; body: TransformUpdate }; result: ConnectorLoss }
  "POST /transforms/{name}/pause": { args: { path: { name: string } }; result: undefined }
  "POST /transforms/{name}/resume": { args: { path: { name: string } }; result: undefined }
  "POST /trims/acknowledge": { args: {  }; result: undefined }
  "GET /users": { args: { query?: { limit?: number | string; after?: string } }; result: PageUser }
  "POST /users": { args: { body: UserCreation }; result: User }
  "DELETE /users/{name}": { args: { path: { name: string } }; result: undefined }
  "GET /users/{name}": { args: { path: { name: string } }; result: User }
  "PATCH /users/{name}": { args: { path: { name: string }; body: UserUpdate }; result: User }
  "POST /users/{name}/certificates": { args: { path: { name: string }; query?: { revoke_others?: boolean } }; result: UserCertificate }
  "DELETE /znodes": { args: { query: { path: string; version?: number | string; czxid?: number | string; recursive?: boolean } }; result: ZnodeDeletion }
  "GET /znodes": { args: { query: { path: string } }; result: Znode }
  "POST /znodes": { args: { body: ZnodeCreation }; result: Znode }
  "PUT /znodes": { args: { query: { path: string }; body: ZnodeUpdate }; result: Znode }
  "GET /znodes/acl": { args: { query: { path: string } }; result: ZnodeACL }
  "PUT /znodes/acl": { args: { query: { path: string }; body: ZnodeACL }; result: Znode }
  "GET /znodes/children": { args: { query: { path: string; limit?: number | string; after?: string; contains?: string } }; result: PageZnodeChild }
  "GET /znodes/export": { args: { query: { path: string; skip_denied?: boolean } }; result: ZnodeExport }
  "GET /znodes/features": { args: {  }; result: ZnodeFeatures }
  "POST /znodes/import": { args: { query: { path: string; existing?: "fail" | "skip" | "overwrite"; acls?: boolean; dry_run?: boolean } }; result: ZnodeImport }
  "GET /znodes/search": { args: { query: { path: string; text: string; in?: "name" | "data" | "all"; limit?: number | string; scan_max?: number | string; after?: string } }; result: ZnodeSearch }
  "GET /znodes/watch": { args: { query: { path: string; recursive?: boolean } }; result: ZnodeEvent }
}
