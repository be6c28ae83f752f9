// Package doctor diagnoses a node and its cluster. It turns the status information that the node
// has gathered into the list of findings that `cairn doctor` prints.
//
// The package is pure: it does no I/O, reads no clock and starts no goroutine.
package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"cairn/engine/api"
	"cairn/engine/base/plural"
	"cairn/engine/base/pressure"
	"cairn/engine/broker/budget"
	"cairn/engine/broker/txn"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/damage"
)

// Report is the response to GET /doctor. It lists all findings, the most severe first.
type Report struct {
	Findings []Finding `json:"findings"`
	// Pending says what the cluster still lacks to be as its settings describe it. That costs a request to
	// each node, so only the query parameter pending asks for it.
	Pending []string `json:"pending,omitempty"`
}

// Serving reports whether the node serves clients. A node that waits for its cluster does not.
func (r Report) Serving() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Code == codeNodeServing })
}

// Finding is one result of the diagnosis, about the cluster or about the node that was queried.
type Finding struct {
	Grade Grade  `json:"grade"`
	Text  string `json:"text"`
	// Code is the kind of finding. Subject is what it is about, such as "cluster", "node/2" or
	// "connector/cloud". Unlike Text, both stay the same while the finding lasts.
	Code    Code   `json:"code"`
	Subject string `json:"subject"`
	// Effect says what has happened to records of a connector, such as "dropped". Records is their
	// number, or 0 if it is unknown.
	Effect  string `json:"effect,omitempty"`
	Records int64  `json:"records,omitempty"`
	// Remedy has only the action that the source of the finding knows. WithRemedy adds the rest.
	Remedy api.Remedy `json:"remedy,omitzero"`
	// BadAfter, unless it is zero, is how long a note may last before an Escalator makes it bad.
	BadAfter time.Duration `json:"-"`
}

// Grade is the severity of a finding.
type Grade string

// The grades, the most severe first.
const (
	Bad  Grade = "bad"  // data is lost, work has stopped, or a configured protection is missing
	Note Grade = "note" // a warning or information
	Fine Grade = "ok"
)

// Facts is the state of the node and its cluster from which a diagnosis is made. A field whose
// value is unknown is left at zero.
type Facts struct {
	Node     int32 // the ID of this node
	Failed   error // the fatal error that stopped the node, if any
	Unready  error // why the node is not serving clients; nil if it is
	Cluster  ensemble.Cluster
	Ensemble ensemble.Status
	Catalog  *catalog.Snapshot // cluster metadata; nil if the cluster does not serve Kafka
	Witness  bool              // this node is a witness
	Ignored  []settings.IgnoredSetting
	Security Security
	// The Late field lists the partitions that have a hanging transaction. The Long field lists the
	// transactions that have been open for at least LongTransaction.
	Late, Long txn.Some
	// Scrubs holds the status of each node's scrub (its check of stored data), including the
	// corruption found.
	Scrubs    []damage.ScrubStatus
	Listeners map[string]net.Addr
	Machine   pressure.Machine
	// Incidents lists the losses of raft entries that no admin has acknowledged.
	Incidents quorum.Incidents
	// InMemory lists the node's directories that are in RAM, unless the node is temporary.
	InMemory []string
	// Devices describes each device for which a disk image lacks a driver or firmware.
	Devices []string
	// Appliance lists the other problems of a machine with a disk image.
	Appliance []ApplianceProblem
	// Certificate is the earliest expiry time of the server certificates that the operator
	// provided, or zero if there are none. Certificates issued by the cluster's own CA do not
	// expire.
	Certificate time.Time
	Logins      Logins
	CAOverlap   *CAOverlap     // nil unless a CA rotation is in progress
	Space       ensemble.Space // disk space on the device that holds the raft log
	ClusterTime ClusterTime
	Clock       time.Time
	Credible    bool // the clock shows a date that is plausible, given this binary's build date
	// GoodClock is true if the operator declared the clock trusted, or the kernel reports it as
	// synchronised.
	GoodClock bool
	// NeedsClock lists the authentication methods that are disabled unless GoodClock is true.
	NeedsClock []string
	// ListenerFailures and ListenerWarnings are messages about key stores and OAuth settings. A
	// failure means that clients cannot connect or log in.
	ListenerFailures, ListenerWarnings []string
	// Limits holds this node's limits and their usage. ClientState holds the memory that producers,
	// transactional IDs and groups use on each broker that responded.
	Limits      []Limit
	ClientState []budget.Usage
	// Shortages names the resources that file operations of this node have recently lacked.
	Shortages []string
	// KeyIndexes lists the key indexes on this node that need attention.
	KeyIndexes []KeyIndex
	// Connectors holds the findings of the connector runtime. An empty subject means this node.
	Connectors []Finding
	// ConnectorPorts lists the connectors that listen on this node.
	ConnectorPorts []ConnectorPort
	// Stalls lists the stalled disks of all nodes. Partial means that a stall has blocked the
	// collection of all facts but Node, Failed, Unready and Stalls.
	Stalls     []Stall
	Partial    bool
	Network    Network
	Membership Membership
	// Older has the nodes whose release is too old.
	Older OlderNodes
}

// LongTransaction is how long a transaction may be open before it is reported.
const LongTransaction = time.Minute

// membersBehindMax is how many raft log entries a node may lag behind before it is reported.
const membersBehindMax = 1000

// Diagnose returns all findings, the most severe first.
func Diagnose(f *Facts) []Finding {
	d := &diagnosis{node: f.Node}
	d.stalls(f.Stalls)
	d.process(f)
	for _, resource := range f.Shortages {
		d.shortage(d.node, resource)
	}
	if f.Partial {
		return d.found
	}
	d.network(f.Network)
	d.olderNodes(f.Older, f.Cluster)
	d.membership(f.Membership)
	d.members(f.Cluster, f.Membership.Replaced)
	d.corruption(f.Scrubs)
	d.incidents(f.Incidents)
	if f.Catalog != nil && f.Cluster.Leader != 0 && !f.stalled() { // otherwise the metadata may be stale
		d.restore(f.Catalog)
		d.brokers(f.Catalog) // a failed disk is the cause of the partitions' findings, so it comes first
		d.trims(f.Catalog, f.Clock)
		d.elections(f.Cluster, f.Catalog)
		d.partitions(f.Catalog)
		d.unreachable(f.Cluster, f.Catalog)
		d.topics(f.Catalog)
	}
	d.witnesses(f)
	if f.Late.Count > 0 {
		d.addf(Bad, codeTransactionsHanging, about(d.node),
			"hanging transactions block read_committed consumers in %s: %s; find and abort them with `cairn transaction hanging` and `cairn transaction abort`",
			plural.Count(f.Late.Count, "partition"), f.Late)
	}
	if f.Long.Count > 0 {
		d.addf(Note, codeTransactionsLong, about(d.node),
			"read_committed consumers are blocked by %s open for over a minute: %s", plural.Count(f.Long.Count, "transaction"), f.Long)
	}
	d.keyIndexes(f.KeyIndexes)
	for _, found := range f.Connectors {
		found.Subject = cmp.Or(found.Subject, about(d.node))
		d.found = append(d.found, found)
	}
	d.security(f.Security)
	d.settings(f)
	d.space(f)
	d.limits(f)
	d.slowNodes(f.Ensemble.TimeoutFactor)
	d.machine(&f.Machine)
	d.wear(f)
	d.inMemory(f.InMemory)
	for _, problem := range f.Devices {
		d.addf(Note, codeDeviceUnsupported, about(d.node), "%s", problem)
	}
	d.appliance(f.Appliance)
	d.time(f)
	d.clocks(&f.ClusterTime)
	d.certificate(f)
	d.overlap(f.CAOverlap)
	d.logins(f.Logins)
	d.exposure(f.Listeners, f.ConnectorPorts)
	d.dropExplained(f.Stalls)
	d.dropWithdrawn(f.Network)
	sortByGrade(d.found)
	return d.found
}

func sortByGrade(found []Finding) {
	rank := []Grade{Bad, Note, Fine}
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Compare(slices.Index(rank, a.Grade), slices.Index(rank, b.Grade))
	})
}

// diagnosis collects findings. Its methods are called in order of urgency.
type diagnosis struct {
	node    int32
	found   []Finding
	corrupt []string // partitions with a replica that is waiting for repair
}

func (d *diagnosis) addf(g Grade, code Code, subject, format string, args ...any) {
	d.found = append(d.found, Finding{Grade: g, Code: code, Subject: subject, Text: fmt.Sprintf(format, args...), BadAfter: badAfter[code]})
}

func (d *diagnosis) process(f *Facts) {
	switch {
	case f.Failed != nil:
		d.addf(Bad, codeNodeFailed, about(d.node), "this node has failed and must be restarted: %v", f.Failed)
	case f.Unready != nil:
		d.addf(Bad, codeNodeNotServing, about(d.node), "this node is not serving clients: %v", f.Unready)
	case f.Catalog != nil && f.Catalog.Restoring:
		d.addf(Fine, codeNodeServing, about(d.node), "this node is running, and will serve Kafka clients after the restore or import")
	default:
		d.addf(Fine, codeNodeServing, about(d.node), "this node is serving clients")
	}
	if f.Ensemble.Differs {
		d.addf(Bad, codeZnodesDiffer, about(d.node),
			"this node's znodes differ from those of the other nodes and are being resynchronised: check its memory and its disk")
	}
	if err := f.Ensemble.Snapshot.Err; err != nil {
		d.addf(Bad, codeSnapshotFailed, about(d.node), "the last snapshot of the znodes failed and will be retried: %v", err)
	}
}

// members reports the nodes that are offline or lagging, and how many more failures the quorum
// tolerates.
func (d *diagnosis) members(c ensemble.Cluster, replaced []Replacement) {
	if c.Problem != "" && c.Leader == 0 {
		d.addf(Bad, codeQuorumLost, wholeCluster, "the cluster cannot accept writes: %s", c.Problem)
	}
	voters, alive := 0, 0
	var builds []string
	outside := slices.ContainsFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Server == c.Server && m.State == "waiting" })
	for _, m := range c.Members {
		if m.State == "leader" || m.State == "follower" {
			voters++
			if m.Alive {
				alive++
			}
		}
		successor := slices.IndexFunc(replaced, func(r Replacement) bool { return uint64(r.Old) == m.Server })
		switch {
		case m.State == "waiting" && outside: // only a member knows the other members
		case m.State == "waiting":
			d.addf(Note, codeNodeNotJoined, about(m.Server),
				"node %d at %s has not joined the cluster: start it, see its own findings if it runs, or remove it with `cairn cluster remove %d`", m.Server, m.Peer, m.Server)
		case m.State == "leaving":
		case !m.Alive && successor >= 0:
			d.replacedMember(m, replaced[successor])
		case !m.Alive && quorum.IsDisplaced(m.Peer):
			d.addf(Bad, codeNodeUnreachable, about(m.Server),
				"node %d is unreachable, and another machine has its address: start it, or if it was replaced, remove it with `cairn cluster remove %[1]d`", m.Server)
		case !m.Alive:
			d.addf(Bad, codeNodeUnreachable, about(m.Server),
				"node %d at %s is unreachable: start it, or check its network connection to the other nodes", m.Server, m.Peer)
		case m.State == "joining":
			d.addf(Note, codeNodeJoining, about(m.Server), "node %d is joining and does not vote yet", m.Server)
		case m.Behind > membersBehindMax:
			d.addf(Note, codeNodeLagging, about(m.Server),
				"node %d is %d raft log entries behind: it is catching up, or is too slow", m.Server, m.Behind)
		}
		if m.Build != "" && !slices.Contains(builds, m.Build) {
			builds = append(builds, m.Build)
		}
	}
	if len(builds) > 1 {
		d.addf(Note, codeBuildsDiffer, wholeCluster,
			"the nodes run different builds of cairn: %s", strings.Join(builds, ", "))
	}
	spare := alive - quorum.Majority(voters)
	switch {
	case len(c.Members) < 2 || c.Leader == 0:
	case voters == 1:
		d.addf(Note, codeSingleVoter, wholeCluster,
			"only one of %d nodes is a voter: writes stop if node %d fails; a cluster of three nodes tolerates the failure of any one", len(c.Members), c.Leader)
	case spare == 0:
		d.addf(Note, codeQuorumAtMinimum, wholeCluster,
			"%d of %d voters are online, the minimum for a quorum: writes stop if one more fails", alive, voters)
	default:
		d.addf(Fine, codeQuorumRedundant, wholeCluster,
			"%d of %d voters are online: the cluster tolerates %s", alive, voters, plural.Count(spare, "more failure"))
	}
}

// partitions reports the Kafka partitions that are offline or under-replicated.
func (d *diagnosis) partitions(s *catalog.Snapshot) {
	var offline, waiting, corrupt, lost, refused, lacking []string
	var repair recovery
	count, suspended := 0, 0
	for t := range s.Topics() {
		if t.Deleting {
			continue
		}
		for i, p := range t.Partitions {
			name := fmt.Sprintf("%s-%d", t.Name, i)
			count++
			online := 0
			for _, r := range p.ISR {
				if s.ReplicaOnline(p, r) {
					online++
				}
			}
			if s.LeaderOf(p) == catalog.NoLeader && slices.Contains(d.corrupt, name) {
				// This partition is leaderless because a replica is corrupt. List it separately, so
				// that no unclean election is suggested: that would discard data that can still be
				// repaired.
				corrupt = append(corrupt, name)
				continue
			}
			if s.LeaderOf(p) == catalog.NoLeader && waitsForResource(s, p) {
				waiting, repair.waiting = append(waiting, name), true
				continue
			}
			if s.LeaderOf(p) == catalog.NoLeader {
				repair.add(s, p)
			}
			switch {
			case s.LeaderOf(p) == catalog.NoLeader && lostBy(s, p):
				lost = append(lost, name)
			case s.LeaderOf(p) == catalog.NoLeader:
				offline = append(offline, name)
			case online < t.Settings.EffectiveMinISR(p.Factor()):
				refused = append(refused, name)
			case online+1 == len(p.Replicas) && s.Barred(t, p, p.ISR, s.Suspension.Broker):
				suspended++ // that node has a finding of its own
			case online < len(p.Replicas)-len(p.Adding):
				lacking = append(lacking, name)
			}
		}
	}
	for _, x := range []struct {
		names []string
		grade Grade
		code  Code
		text  string
	}{
		{offline, Bad, codePartitionsLeaderless, "no leader, so reads and writes fail"},
		{waiting, Bad, codePartitionsWaiting, "no leader until a node has disk space or another resource again; no data is lost"},
		{corrupt, Bad, codePartitionsCorrupt, "no leader until corruption is repaired"},
		{lost, Bad, codePartitionsLost, "no leader: the nodes that had a complete copy are online, but without that data. If those disks are permanently lost, " + repair.advice() +
			". To do this automatically for a topic in the future, run `cairn topic alter TOPIC --config unclean.leader.election.enable=true`"},
		{refused, Bad, codePartitionsUnderMinISR, "fewer in-sync replicas than min.insync.replicas, so writes are rejected"},
		{lacking, Note, codePartitionsUnderReplicated, "fewer in-sync replicas than the replication factor; the other replicas catch up once their nodes are online and can reach the leader"},
	} {
		if len(x.names) > 0 {
			d.addf(x.grade, x.code, wholeCluster,
				"%s %s %s: %s", plural.Count(len(x.names), "partition"), plural.Choose(len(x.names), "has", "have"), x.text, abbreviate(x.names))
		}
	}
	if len(offline) > 0 && len(lost) == 0 {
		d.addf(Note, codePartitionsNeedNodes, wholeCluster,
			"start the nodes that host the leaderless partitions. If those nodes are permanently lost, %s", repair.advice())
	}
	if len(offline)+len(waiting)+len(corrupt)+len(lost)+len(refused)+len(lacking)+suspended == 0 {
		d.addf(Fine, codePartitionsInSync, wholeCluster,
			"every partition has a leader and all its replicas in sync (%s)", plural.Count(count, "partition"))
	}
}

// lostBy reports whether all complete copies of the partition are lost: every node that is eligible
// to lead it is online, but none of them still has the disk that held its replica.
func lostBy(s *catalog.Snapshot, p *catalog.Partition) bool {
	eligible := slices.Concat(p.ISR, p.ELR)
	return len(eligible) > 0 && !slices.ContainsFunc(eligible, func(r int32) bool { return s.Broker(r) == nil || s.ReplicaOnline(p, r) })
}

// brokers reports each broker's failed log directories, offline replicas and drain, and whether
// automatic rebalancing is paused.
func (d *diagnosis) brokers(s *catalog.Snapshot) {
	for b := range s.Brokers() {
		if b.Shortage != "" {
			d.shortage(b.ID, b.Shortage)
		}
		for _, dir := range b.LogDirs {
			if dir.Failed {
				d.addf(Bad, codeLogDirectoryFailed, about(b.ID, "directory", dir.Path),
					"node %d cannot use its log directory %s: check that disk and the node's log", b.ID, dir.Path)
			}
		}
		if n := len(b.Offline); n > 0 {
			d.addf(Bad, codeReplicasOffline, about(b.ID),
				"node %d cannot serve its replicas of %s: see the node's log for the reason", b.ID, plural.Count(n, "topic"))
		}
		if s.Draining(b.ID) {
			d.addf(Note, codeNodeDraining, about(b.ID),
				"node %d is draining, so its replicas move to other nodes: if the drain was interrupted, run `cairn cluster drain` on that node to finish it, or add --cancel", b.ID)
		}
	}
	d.suspension(s)
	if s.Rebalance.Paused {
		d.addf(Note, codeRebalancingPaused, wholeCluster,
			"automatic rebalancing of replicas and voters is paused: resume it with `cairn cluster rebalance resume`")
	}
}

// unreachable reports nodes of a multi-machine cluster that advertise only loopback addresses to
// Kafka clients.
func (d *diagnosis) unreachable(c ensemble.Cluster, s *catalog.Snapshot) {
	var nodes []uint64
	for _, m := range c.Members {
		b := s.Broker(int32(m.Server))
		if host, _, err := net.SplitHostPort(m.Peer); err != nil || loopback(host) || b == nil || len(c.Members) < 2 {
			continue
		}
		if len(b.Endpoints) > 0 && !slices.ContainsFunc(b.Endpoints, func(e catalog.Endpoint) bool { return !loopback(e.Host) }) {
			nodes = append(nodes, m.Server)
		}
	}
	if len(nodes) > 0 {
		d.addf(Bad, codeLoopbackAdvertised, wholeCluster,
			"Kafka clients on other machines cannot reach the partitions led by %s, which %s only loopback: start the nodes with --lan or --kafka-listen",
			nodeList(nodes), plural.Choose(len(nodes), "advertises", "advertise"))
	}
}

func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// topics reports topic settings that weaken durability.
func (d *diagnosis) topics(s *catalog.Snapshot) {
	var unflushed, unclean []string
	for t := range s.Topics() {
		if !t.Deleting && !t.Settings.Flushed {
			unflushed = append(unflushed, t.Name)
		}
		if !t.Deleting && t.Settings.UncleanElection {
			unclean = append(unclean, t.Name)
		}
	}
	if len(unflushed) > 0 {
		d.addf(Note, codeTopicsUnflushed, wholeCluster,
			"a power failure can lose acknowledged records in %s with cairn.durability=replicated: %s", plural.Count(len(unflushed), "topic"), abbreviate(unflushed))
	}
	if len(unclean) > 0 {
		d.addf(Note, codeUncleanElectionEnabled, wholeCluster,
			"a leader election can lose acknowledged records in %s with unclean.leader.election.enable=true: %s", plural.Count(len(unclean), "topic"), abbreviate(unclean))
	}
}

// settings reports settings that are configured but ignored.
func (d *diagnosis) settings(f *Facts) {
	var harmless []string
	for _, u := range f.Ignored {
		switch {
		case u.Fatal:
			d.addf(Bad, codeSettingNotApplied, about(d.node, "setting", u.Name), "the setting %s is not applied: %s", u.Name, u.Why)
		case u.Why != "":
			d.addf(Note, codeSettingIgnored, about(d.node, "setting", u.Name), "the setting %s has no effect: %s", u.Name, u.Why)
		default:
			harmless = append(harmless, u.Name)
		}
	}
	if len(harmless) > 0 {
		d.addf(Note, codeSettingIgnored, about(d.node),
			"these Kafka settings have no effect in cairn: %s", strings.Join(harmless, ", "))
	}
	if f.Catalog == nil {
		return
	}
	topics := map[string][]string{} // topic names by setting
	for t := range f.Catalog.Topics() {
		for _, name := range settings.TopicIgnored(t.Overrides) {
			topics[name] = append(topics[name], t.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		d.addf(Note, codeTopicSettingIgnored, "setting/"+name,
			"the setting %s has no effect, but is set on these topics: %s", name, abbreviate(topics[name]))
	}
	d.keyPartitioners(f)
}

func (d *diagnosis) keyPartitioners(f *Facts) {
	var names []string
	for t := range f.Catalog.Topics() {
		if t.Settings.Conditional && len(t.Partitions) > 1 && t.Overrides[settings.KeyPartitioner] == "" {
			names = append(names, t.Name)
		}
	}
	if len(names) > 0 {
		d.addf(Note, codeKeyPartitionerUnset, "setting/"+settings.KeyPartitioner,
			"these conditional topics accept a key in every partition: %s. Do not change their writers' partitioner. If all writers have always used Java's, "+
				"run `cairn topic alter %s --config cairn.key.partitioner=murmur2` to enforce it. Otherwise set that setting to any", abbreviate(names), names[0])
	}
}

func (d *diagnosis) space(f *Facts) {
	switch s := f.Space; {
	case s.Waits:
		d.addf(Bad, codeRaftDiskFull, about(d.node),
			"the disk is full, and this node cannot write: free some space, and the node resumes automatically")
	case s.Out():
		d.addf(Bad, codeRaftDiskFull, about(d.node),
			"the disk is full, and ZooKeeper clients cannot add data: delete topics, znodes or other files")
	case s.Short():
		d.addf(Bad, codeRaftDiskFull, about(d.node),
			"the disk is nearly full, and ZooKeeper writes are limited to 4 KiB each: delete topics, znodes or other files")
	}
	if most := f.Ensemble.TreeBytesMax; most > 0 {
		switch used := f.Ensemble.TreeBytes * 100 / most; {
		case used >= pressure.FullPercentFailing:
			d.addf(Bad, codeLimitUsage, about(d.node, "limit", LimitZnodeBytes),
				"znodes use %d %% of their memory limit: delete some, or give cairn more memory with --memory", used)
		case used >= pressure.FullPercentLow:
			d.addf(Note, codeLimitUsage, about(d.node, "limit", LimitZnodeBytes), "znodes use %d %% of their memory limit", used)
		}
	}
}

func (d *diagnosis) machine(m *pressure.Machine) {
	found := m.Classify()
	for _, need := range pressure.Needs {
		switch f := found[need]; f.Level {
		case pressure.Failing:
			d.addf(Bad, needCodes[need], about(d.node), "%s", f.Text)
		case pressure.Low:
			d.addf(Note, needCodes[need], about(d.node), "%s", f.Text)
		}
	}
}

func (d *diagnosis) time(f *Facts) {
	switch {
	case f.GoodClock && (f.Credible || f.ClusterTime.GuessedSince.IsZero()):
		d.addf(Fine, codeClockSynchronised, about(d.node), "the clock is synchronised or trusted")
	case !f.Credible && f.ClusterTime.Source != "" && !f.ClusterTime.Undated:
		d.addf(Note, codeClockWrong, about(d.node), "the clock shows %s, and is ignored in favour of the cluster's time; run an NTP client", f.Clock.UTC().Format(time.DateOnly))
	case !f.Credible:
		d.addf(Bad, codeClockWrong, about(d.node),
			"the clock shows %s, and no node knows the date, so timestamps are wrong; run an NTP client, or set the clock", f.Clock.UTC().Format(time.DateOnly))
	default:
		d.addf(Note, codeClockUnsynchronised, about(d.node),
			"the kernel does not report the clock as synchronised; run an NTP client, or start with --clock trusted")
	}
}

// certificateSoon is how long before a certificate expires the warning begins.
const certificateSoon = 30 * 24 * time.Hour

func (d *diagnosis) certificate(f *Facts) {
	for _, text := range f.ListenerFailures {
		d.addf(Bad, codeListenerFailing, about(d.node), "%s", text)
	}
	for _, text := range f.ListenerWarnings {
		d.addf(Note, codeListenerWarning, about(d.node), "%s", text)
	}
	if len(f.NeedsClock) > 0 && !f.GoodClock {
		d.addf(Bad, codeAuthenticationNeedsClock, about(d.node),
			"logins with %s are refused while the clock is not synchronised: run an NTP client, or start with --clock trusted", strings.Join(f.NeedsClock, " or "))
	}
	switch left := f.Certificate.Sub(f.Clock); {
	case f.Certificate.IsZero() || !f.Credible || left > certificateSoon:
	case left <= 0:
		d.addf(Bad, codeCertificateExpired, about(d.node),
			"the node's TLS certificate expired on %s: replace the certificate in its file", f.Certificate.UTC().Format(time.DateOnly))
	default:
		d.addf(Note, codeCertificateExpiring, about(d.node),
			"the node's TLS certificate expires on %s: replace the certificate in its file before then", f.Certificate.UTC().Format(time.DateOnly))
	}
	if !f.GoodClock && !f.Certificate.IsZero() {
		d.addf(Note, codeCertificateDatesUnchecked, about(d.node),
			"while the clock is not synchronised, client certificates are refused only if they had expired by the last verified time")
	}
}

// abbreviate formats a list as its first few names, followed by a count of the remaining names.
func abbreviate(names []string) string { return txn.SomeOf(names).String() }
