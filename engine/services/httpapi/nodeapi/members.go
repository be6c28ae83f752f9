package nodeapi

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	v1 "cairn/engine/api"
	"cairn/engine/control/cluster"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/servicekit/route"
	"cairn/platform/identity"
)

func (n *routes) addMemberRoutes(t *route.Table) {
	newRoute := route.Route{Tag: "Nodes", Access: route.Admins, Timeout: metastore.RequestTimeout}.With
	route.Handle(t, newRoute("inviteNodes", http.MethodPost, "/cluster/invitation", "Get the join secret and address for new nodes",
		"A standalone node first restarts as a cluster of one. The response then has restarting, and the request must be repeated."), n.invite)
	route.Handle(t, newRoute("joinCluster", http.MethodPost, "/cluster/join", "Make this unused standalone node join a cluster",
		"The node restarts afterwards."), n.join)
	route.Handle(t, newRoute("removeNode", http.MethodDelete, "/cluster/nodes/{id}", "Remove a stopped node for good, and revoke its key", ""), n.remove)
	route.Handle(t, newRoute("evictNode", http.MethodPost, "/cluster/nodes/{id}/eviction", "Remove a stolen node, and replace the join secret", ""), n.evict)
	route.Handle(t, newRoute("promoteNode", http.MethodPost, "/cluster/nodes/{id}/promotion", "Make an observer a voter", ""), n.promote)
	route.Handle(t, newRoute("rotateJoinSecret", http.MethodPost, "/cluster/secret/rotation", "Replace the join secret", "Members are not affected."), n.rotateSecret)
	route.Handle(t, newRoute("transferLeadership", http.MethodPut, "/cluster/leader", "Ask a voter to become the raft leader", ""), n.transfer)

	route.Handle(t, newRoute("drainNode", http.MethodPost, "/cluster/drain", "Move this node's replicas away, and then remove it from the cluster",
		"Each request takes one step. Repeat it on the same node until the response has left, and then stop the node."), n.drain)
	route.Handle(t, newRoute("cancelDrain", http.MethodDelete, "/cluster/drain", "Cancel the drain of this node", ""), n.cancelDrain)
}

// ClusterInviting is the body of a request for an invitation.
type ClusterInviting struct {
	Address string `json:"address,omitempty" doc:"host:port at which other nodes will reach this one. Only a standalone node needs it."`
	Listen  string `json:"listen,omitempty" doc:"Where this node will listen for them. The default is that port on all interfaces."`
}

// ClusterInvitation is what a new node needs to join.
type ClusterInvitation struct {
	Restarting bool   `json:"restarting,omitempty"`
	Secret     string `json:"secret,omitempty"`
	Address    string `json:"address,omitempty"`
}

func (n *routes) invite(ctx context.Context, in *struct{ Body *ClusterInviting }) (ClusterInvitation, error) {
	var q cluster.Inviting
	if in.Body != nil {
		q = cluster.Inviting{Address: in.Body.Address, Listen: in.Body.Listen}
	}
	invitation, err := n.Cluster.Invite(ctx, q)
	return ClusterInvitation{invitation.Again, invitation.Secret, invitation.Address}, route.ChangeProblem(err)
}

// ClusterJoining is the body of a request to join a cluster.
type ClusterJoining struct {
	Address string `json:"address" minLength:"1" doc:"The address from the invitation."`
	Secret  string `json:"secret"`
	Port    int32  `json:"port,omitempty" default:"9601" minimum:"1" maximum:"65535" doc:"The port on which this node will listen for other nodes."`
	Listen  string `json:"listen,omitempty" doc:"Where it will listen. The default is that port on all interfaces."`
}

func (n *routes) join(ctx context.Context, in *struct{ Body ClusterJoining }) (route.None, error) {
	q := in.Body
	secret, err := identity.ParseSecret(q.Secret)
	if err != nil {
		return route.None{}, route.Invalid("%v", err)
	}
	return route.None{}, route.ChangeProblem(n.Cluster.Join(ctx, cluster.Joining{Address: q.Address, Port: int(q.Port), Listen: q.Listen}, secret))
}

type nodeInput struct {
	ID int32 `path:"id" minimum:"1"`
}

// findMember returns the cluster's status, or an error if the node is not a member.
func (n *routes) findMember(ctx context.Context, id int32) (ensemble.Cluster, error) {
	c, err := n.Cluster.AwaitStatus(ctx)
	if err != nil {
		return c, route.WithStatus(http.StatusServiceUnavailable, err)
	}
	if !slices.ContainsFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Server == uint64(id) }) {
		return c, route.Errorf(http.StatusNotFound, "node_not_found", "node %d is not a member of the cluster", id)
	}
	return c, nil
}

func (n *routes) remove(ctx context.Context, in *nodeInput) (route.None, error) {
	c, err := n.findMember(ctx, in.ID)
	if err == nil {
		err = n.Cluster.Reconfigure(ctx, jute.ReconfigRequest{Leaving: strconv.Itoa(int(in.ID)), CurConfigID: c.Version})
	}
	return route.None{}, route.ChangeProblem(err)
}

func (n *routes) promote(ctx context.Context, in *nodeInput) (route.None, error) {
	c, err := n.findMember(ctx, in.ID)
	if err != nil || len(c.Members) == 1 { // the only member already votes
		return route.None{}, err
	}
	line, err := c.Line(strconv.Itoa(int(in.ID)), "participant")
	if err == nil {
		err = n.Cluster.Reconfigure(ctx, jute.ReconfigRequest{Joining: line, CurConfigID: c.Version})
	}
	return route.None{}, route.ChangeProblem(err)
}

// JoinSecret is the secret with which new nodes join.
type JoinSecret struct {
	Secret string `json:"secret"`
}

func (n *routes) rotateSecret(ctx context.Context, _ *struct{}) (JoinSecret, error) {
	secret, err := n.Cluster.Secret() // fails if the cluster has none to replace
	if err == nil {
		secret, err = n.Cluster.RotateSecret(ctx)
	}
	return JoinSecret{secret.Text()}, route.ChangeProblem(err)
}

// NodeEviction tells what the disk of an evicted node still holds, and so must be replaced.
type NodeEviction struct {
	AlsoRevoked    []int32  `json:"also_revoked" doc:"Nodes that had joined but never started. A thief could have added them."`
	CAs            int32    `json:"ca_keys"`
	Users          int32    `json:"password_hashes"`
	ZooKeeperUsers []string `json:"zookeeper_users" doc:"The users whose stored hash is equivalent to the password."`
	Tokens         int32    `json:"delegation_tokens"`
}

// evict does not require the node to be a member, because a removed node's disk may be stolen too.
func (n *routes) evict(ctx context.Context, in *nodeInput) (NodeEviction, error) {
	unstarted, err := n.Cluster.Evict(ctx, uint64(in.ID))
	if err != nil {
		return NodeEviction{}, route.ChangeProblem(err)
	}
	s := n.Cluster.Secrets()
	return NodeEviction{
		AlsoRevoked: route.Convert(unstarted, func(id uint64) int32 { return int32(id) }),
		CAs:         int32(s.CAs), Users: int32(s.Users), ZooKeeperUsers: append([]string{}, s.ZooKeeperUsers...), Tokens: int32(s.Tokens),
	}, nil
}

// ClusterLeader names the node that should lead.
type ClusterLeader struct {
	Node int32 `json:"node" minimum:"1"`
}

func (n *routes) transfer(ctx context.Context, in *struct{ Body ClusterLeader }) (route.None, error) {
	c, err := n.findMember(ctx, in.Body.Node)
	if err == nil && c.Leader != uint64(in.Body.Node) {
		err = metastore.Await(func(done func(error)) { n.Ensemble.Transfer(uint64(in.Body.Node), done) })
	}
	return route.None{}, route.ChangeProblem(err)
}

func (n *routes) drain(ctx context.Context, _ *struct{}) (v1.NodeDrain, error) {
	status, err := n.Cluster.Drain(ctx)
	return v1.NodeDrain(status), route.ChangeProblem(err)
}

func (n *routes) cancelDrain(ctx context.Context, _ *struct{}) (route.None, error) {
	return route.None{}, route.ChangeProblem(n.Cluster.CancelDrain(ctx))
}
