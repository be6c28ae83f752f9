package security

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"cairn/engine/auth/policy"
	"cairn/engine/control/cluster"
)

// A node that joins a cluster sends a description of its settings (Joiner.Describe). The member
// refuses the node if it would open a secured cluster (Service.Admit). Otherwise the member responds
// with the policy, which the node saves before it restarts as a member (Joiner.Adopt).

// joinedCluster describes the members of a cluster, as they were when a node joined.
type joinedCluster struct {
	Members []policy.Node `json:"members"`
	Users   bool          `json:"users"`
	// Inherited is the cluster's policy.Access.Inherited.
	Inherited policy.Waivers `json:"inherited,omitempty"`
}

// Joiner implements cluster.Applicant for a node that is about to join a cluster.
type Joiner struct {
	Disk     Disk
	Settings Settings
}

// Describe returns the node's security settings for its join request.
func (j Joiner) Describe() json.RawMessage {
	j.Settings.Strict = true // joining gives the node a new identity, which is strict
	if j.Settings.ZooKeeper != nil {
		zk := *j.Settings.ZooKeeper
		zk.Strict, j.Settings.ZooKeeper = true, &zk
	}
	b, _ := json.Marshal(Describe(j.Settings)) // plain data always encodes
	return b
}

// Adopt saves the result of Service.Admit. That result is empty if there is nothing to save.
func (j Joiner) Adopt(terms json.RawMessage) error {
	if len(terms) == 0 {
		return nil
	}
	s, err := parseSaved(terms)
	if err != nil {
		return fmt.Errorf("read the cluster's security policy, which may require a newer release: %w", err)
	}
	return j.Disk.save(s)
}

// Admit decides whether a node with the described settings may join, and returns what the node must
// pass to Joiner.Adopt.
func (s *Service) Admit(ctx context.Context, description json.RawMessage) (json.RawMessage, error) {
	current, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	var joiner policy.Node
	if err := json.Unmarshal(description, &joiner); err != nil {
		return nil, fmt.Errorf("invalid security settings in the join request: %w", err)
	}
	nodes, err := s.survey(ctx, plan{})
	if err != nil {
		return nil, err
	}
	members := &joinedCluster{Users: s.deps.Accounts.Users.Any(), Inherited: s.currentLineage().waivers()}
	for _, n := range nodes {
		members.add(n.Node)
	}
	if lost := members.lostBy(joiner, current.policy); lost != "" {
		return nil, cluster.Refusal("the joining node would open a secured cluster, because it does not " + lost + ". " +
			"Run `cairn security enable` on a node of the cluster, so that every node adopts one security policy, and then join again. Or give the joining node the same security settings as the cluster's nodes")
	}
	terms := savedOf(current.policy)
	if len(joiner.Listeners) == 0 { // `cairn join --data` does not know the settings of the stopped node
		terms.Joined = members
	}
	if terms == (saved{}) {
		return nil, nil
	}
	return json.Marshal(terms)
}

// joinedMembersMax limits the members in a joinedCluster, so that the join response stays small.
const joinedMembersMax = 16

func (c *joinedCluster) add(n policy.Node) {
	if len(n.Listeners) > 0 && len(c.Members) < joinedMembersMax {
		c.Members = append(c.Members, n)
	}
}

// lostBy lists the protections that the cluster would lose if a node with the given settings joined
// under the policy p. It returns "" if there are none.
func (c *joinedCluster) lostBy(joiner policy.Node, p policy.Policy) string {
	var lost []string
	for _, what := range joiner.Under(&policy.Access{Policy: p, Inherited: c.Inherited}, c.Users).Opens(c.Members, p) {
		lost = append(lost, string(what))
	}
	return strings.Join(lost, ", or ")
}

// CheckJoined returns an error if the node has joined a cluster while it was stopped, and its settings
// would open that cluster. Call it at each start of a member, before the node contacts other nodes.
func (j Joiner) CheckJoined() error {
	s, err := j.Disk.load()
	if err != nil || s.Joined == nil {
		return err
	}
	if lost := s.Joined.lostBy(Describe(j.Settings), s.policy()); lost != "" {
		return fmt.Errorf("this node has joined a secured cluster and would open it, because the node does not %s. "+
			"Give the node the same security settings as the cluster's nodes. Or run `cairn security enable` on one of them, and then delete %s",
			lost, path.Join(j.Disk.Dir, File.Name))
	}
	return nil
}
