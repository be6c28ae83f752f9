package ensemble

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// Cluster describes the ensemble for operators. It normally comes from the leader, which alone has
// complete information. A server that has no leader reports what it knows itself.
type Cluster struct {
	// Server is the id of the reporting server. Leader is the leader's id, or 0 if unknown.
	Server  uint64 `json:"server"`
	Leader  uint64 `json:"leader"`
	Serving bool   `json:"serving"`
	Term    uint64 `json:"term"`
	Zxid    int64  `json:"zxid"`
	Rules   uint32 `json:"rules"`
	// Ensemble is the id of the ensemble that the server's data directory belongs to. It is empty
	// if the id is not known yet.
	Ensemble string `json:"ensemble,omitempty"`
	// Version is the configuration version: the zxid of the last configuration change.
	Version int64           `json:"version"`
	Members []ClusterMember `json:"members"`
	// Acts lists this leader's most recent automatic changes to membership and voters.
	Acts []Act `json:"acts,omitempty"`
	// Problem describes what is wrong. It is empty if the ensemble is healthy.
	Problem string `json:"trouble,omitempty"`
	// Applying means that the reporting server is not a member yet, and that a member has responded
	// to it. Problem then says what the server waits for.
	Applying bool `json:"-"`
}

// ClusterMember describes one server in a Cluster.
type ClusterMember struct {
	Server uint64 `json:"server"`
	// Role is the configured role: participant or observer.
	Role string `json:"role"`
	// State is the server's current state:
	//
	//   - leader
	//   - follower: a voter
	//   - observer: replicates the log but does not vote
	//   - joining: configured as a voter, but still catching up
	//   - leaving: removed, but still served for a grace period
	//   - waiting: configured, but no node has joined with this server id yet
	State  string `json:"state"`
	Alive  bool   `json:"alive"`
	RaftID uint64 `json:"raft_id"`
	// Behind is how many entries the server lags behind the leader, or -1 if unknown.
	Behind int64  `json:"behind"`
	Peer   string `json:"peer"`
	// Client is the server's client address. For other servers it is known only if the
	// configuration includes it.
	Client string `json:"client,omitempty"`
	// Build is the cairn version that the server runs. Rules is the highest version of the tree's
	// apply semantics (the rules version) that the server supports. Both are zero if the server has
	// not reported them to the leader recently.
	Build string `json:"build,omitempty"`
	Rules uint32 `json:"rules,omitempty"`
	// Line is the server's configuration line without the "server.N=" prefix.
	Line string `json:"line"`
	// Witness means that the server stores no partitions, and leads only while no data node can.
	Witness bool `json:"witness,omitempty"`
}

// ErrAlone means that this server is standalone.
var ErrAlone = errors.New("this node is standalone, so there are no other nodes")

// Cluster calls done with the state of the ensemble as the leader sees it, or as this server sees
// it if no leader is known. The callback runs on the caller's goroutine or another goroutine, and
// must not block.
func (e *Ensemble) Cluster(done func(Cluster, error)) {
	if err := e.send(message{kind: msgCluster, extras: &extras{cluster: done}}); err != nil {
		done(Cluster{}, err)
	}
}

func (o *owner) cluster(done func(Cluster, error)) {
	switch {
	case len(o.e.cfg.Servers.Servers) == 0:
		done(Cluster{}, ErrAlone)
		return
	case o.raft.Leads() || o.raft.Lead == raft.None || o.e.deps.Request == nil:
		done(o.describeCluster(), nil)
		return
	}
	own := o.describeCluster()
	o.e.deps.Request(o.raft.Leader(), o.members.EncodedRequest(true), func(b []byte, err error) {
		var c Cluster
		if err == nil {
			err = json.Unmarshal(b, &c)
		}
		if err != nil {
			own.Problem = fmt.Sprintf("the leader, node %d, does not respond: %v", own.Leader, err)
			c = own
		}
		done(c, nil)
	})
}

// describeCluster returns this server's view of the ensemble.
func (o *owner) describeCluster() Cluster {
	c := Cluster{
		Server: o.e.cfg.NodeID, Leader: o.raft.Leader(), Serving: o.e.serving.Load(), Term: o.node.BasicStatus().HardState.GetTerm(),
		Zxid: o.e.tree.Zxid(), Rules: o.e.tree.Rules(), Version: o.members.Servers().Version,
		Ensemble: o.members.Ensemble(), Applying: o.members.Applying(),
	}
	if o.raft.Leads() {
		c.Acts = o.acts
	}
	servers := o.members.Roster().WithLeavers(o.members.Servers())
	if len(servers.Servers) == 0 {
		servers = o.e.cfg.Servers
	}
	progress := map[uint64]tracker.Progress{}
	o.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) { progress[id] = pr })
	last, _ := o.disk.LastIndex() // in-memory storage cannot fail
	for _, s := range servers.Servers {
		c.Members = append(c.Members, o.clusterMember(s, progress, last))
	}
	// sort.Slice keeps the binary smaller: slices.SortFunc generates about 20 KB of code for a
	// large struct.
	sort.Slice(c.Members, func(i, j int) bool { return c.Members[i].Server < c.Members[j].Server })
	c.Problem = o.problem()
	return c
}

func (o *owner) clusterMember(s quorum.Server, progress map[uint64]tracker.Progress, last uint64) ClusterMember {
	member, _ := o.members.Roster().Member(uint64(s.ID))
	m := ClusterMember{Server: uint64(s.ID), Role: s.Role(), RaftID: member.Raft, Behind: -1, Peer: s.PeerAddress(), Client: s.ClientAddress, Line: s.Text()}
	switch {
	case member.LeftMs != 0:
		m.State = "leaving"
	case member.Raft != 0 && member.Raft == o.raft.Lead:
		m.State = "leader"
	case slices.Contains(o.raft.Conf.Voters, member.Raft):
		m.State = "follower"
	case member.Disk == "":
		m.State = "waiting"
	case s.Observer:
		m.State = "observer"
	default:
		m.State = "joining"
	}
	m.Witness = o.members.Succession.Duty(m.Server).Witness
	reported := o.members.Build(m.Server)
	m.Build, m.Rules = reported.Name, reported.Rules
	pr, known := progress[member.Raft]
	switch {
	case m.Server == o.e.cfg.NodeID:
		m.Alive, m.Build, m.Rules = true, o.e.cfg.Build, o.e.cfg.Rules
		m.Client = cmp.Or(m.Client, o.e.cfg.ClientAddress)
		if o.raft.Leads() {
			m.Behind = 0
		}
	case known && o.raft.Leads():
		m.Alive = o.elections.active(member.Raft, &pr)
		m.Behind = max(int64(last)-int64(pr.Match), 0)
	default:
		m.Alive = o.members.IsAlive(m.Server) || o.members.Comparison.InContact(m.Server)
	}
	return m
}

// problem explains why writes are impossible, or returns "" if they are possible.
func (o *owner) problem() string {
	if waits := cmp.Or(o.conflicts.problem(), o.members.Waits()); waits != "" || o.raft.Lead != raft.None {
		return waits
	}
	var away []string
	voters := o.raft.Conf.Voters
	for _, id := range voters {
		server := quorum.ServerOf(id)
		if id == o.raft.ID || o.members.IsAlive(server) {
			continue
		}
		where := ""
		if s, ok := o.members.Servers().Server(int64(server)); ok {
			where = " at " + s.PeerAddress()
		}
		away = append(away, fmt.Sprintf("node %d%s", server, where))
	}
	if len(voters)-len(away) >= quorum.Majority(len(voters)) {
		return "a leader election is in progress"
	}
	return fmt.Sprintf("no quorum: %d of %d voters reachable, %d needed; unreachable: %s; bring one of them back online, or see `cairn cluster recover --help`",
		len(voters)-len(away), len(voters), quorum.Majority(len(voters)), strings.Join(away, ", "))
}

// Reconfigure changes the configuration like a client's reconfig request, but without authorization
// checks. The done callback follows the same rules as in Propose.
func (e *Ensemble) Reconfigure(q jute.ReconfigRequest, done func(Applied, error)) {
	w := Write{Entry: znode.Entry{Kind: znode.KindReconfig, Flags: znode.FlagInternal, Data: q.Append(nil)}}
	e.Propose(w, done)
}

// Transfer asks the leader to transfer leadership to server. A nil error means only that the
// transfer was requested; watch the leadership to see whether it succeeded.
func (e *Ensemble) Transfer(server uint64, done func(error)) {
	if err := e.send(message{kind: msgTransfer, nodeID: server, extras: &extras{fault: done}}); err != nil {
		done(err)
	}
}

func (o *owner) transfer(server uint64, done func(error)) {
	switch {
	case o.raft.Lead == raft.None:
		done(ErrNoQuorum)
	case o.members.Succession.Duty(server).Witness:
		done(fmt.Errorf("node %d is a witness, which cannot run the Kafka controller: choose a data node", server))
	case !o.raft.Leads():
		o.e.deps.Transport.Send(o.raft.Leader(), words(frameTransfer, server), false)
		done(nil)
	default:
		done(o.elections.transferTo(server))
	}
}

// transferTo starts a leadership transfer to server, which must be a reachable voter.
func (v *elections) transferTo(server uint64) error {
	if server == v.e.cfg.NodeID {
		return nil
	}
	for _, id := range v.raft.Conf.Voters {
		if quorum.ServerOf(id) != server {
			continue
		}
		if !v.raft.Lives(id) {
			return fmt.Errorf("node %d is unreachable", server)
		}
		v.startTransfer(id, func() {})
		return nil
	}
	return fmt.Errorf("node %d is not a voter", server)
}

// Line returns the configuration line of the server with the given id, in the form that reconfig
// accepts. A non-empty role replaces the server's current role.
func (c Cluster) Line(number, role string) (string, error) {
	for _, m := range c.Members {
		if fmt.Sprint(m.Server) != number {
			continue
		}
		s, err := quorum.ParseServer(int64(m.Server), m.Line, true)
		if err != nil {
			return "", err
		}
		if role != "" {
			s.Observer = role == "observer"
		}
		return fmt.Sprintf("server.%d=%s", s.ID, s.Text()), nil
	}
	return "", fmt.Errorf("node %s is not a member of the cluster", number)
}
