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
	r := newRoute("reconfigureCluster", http.MethodPost, "/cluster/reconfiguration", "Add, change and remove nodes in one step",
		"The keys of the removed nodes are revoked.")
	r.Timeout = 2 * metastore.RequestTimeout // the revocation is a second write
	route.Handle(t, r, n.reconfigure)
	r = newRoute("getJoinSecret", http.MethodGet, "/cluster/secret", "Get the join secret", "")
	r.NeedsLeader = true
	route.Handle(t, r, n.joinSecret)
	route.Handle(t, newRoute("rotateJoinSecret", http.MethodPost, "/cluster/secret/rotation", "Replace the join secret", "The cluster's nodes are not affected."), n.rotateSecret)
	route.Handle(t, newRoute("transferLeadership", http.MethodPut, "/cluster/leader", "Ask a voter to become the raft leader", ""), n.transfer)

	route.Handle(t, newRoute("previewDrain", http.MethodGet, "/cluster/drain", "Tell whether this node can be drained", ""), n.previewDrain)
	route.Handle(t, newRoute("drainNode", http.MethodPost, "/cluster/drain", "Move this node's replicas away, and then remove it from the cluster",
		"Each request takes one step. Repeat it on the same node until the response has left, and then stop the node."), n.drain)
	route.Handle(t, newRoute("cancelDrain", http.MethodDelete, "/cluster/drain", "Cancel the drain of this node", ""), n.cancelDrain)
}

func (n *routes) invite(ctx context.Context, in *struct{ Body *v1.ClusterInviting }) (v1.ClusterInvitation, error) {
	var q cluster.Inviting
	if in.Body != nil {
		q = cluster.Inviting{Address: in.Body.Address, Listen: in.Body.Listen}
	}
	invitation, err := n.Cluster.Invite(ctx, q)
	return v1.ClusterInvitation{Restarting: invitation.Again, Secret: invitation.Secret, Address: invitation.Address}, route.ChangeProblem(err)
}

func (n *routes) join(ctx context.Context, in *struct{ Body v1.ClusterJoining }) (route.None, error) {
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

func (n *routes) reconfigure(ctx context.Context, in *struct{ Body v1.ClusterReconfiguration }) (route.None, error) {
	const anyVersion = -1
	q := jute.ReconfigRequest{Joining: in.Body.Joining, Leaving: in.Body.Leaving, CurConfigID: anyVersion}
	if in.Body.Version != nil {
		q.CurConfigID = int64(*in.Body.Version)
	}
	return route.None{}, route.ChangeProblem(n.Cluster.Reconfigure(ctx, q))
}

func (n *routes) joinSecret(context.Context, *struct{}) (v1.JoinSecret, error) {
	secret, err := n.Cluster.Secret()
	if err != nil {
		return v1.JoinSecret{}, route.ChangeProblem(err)
	}
	return n.describeSecret(secret)
}

func (n *routes) rotateSecret(ctx context.Context, _ *struct{}) (v1.JoinSecret, error) {
	secret, err := n.Cluster.RotateSecret(ctx)
	if err != nil {
		return v1.JoinSecret{}, route.ChangeProblem(err)
	}
	return n.describeSecret(secret)
}

func (n *routes) describeSecret(secret identity.Secret) (v1.JoinSecret, error) {
	unstarted, err := n.Cluster.Unstarted()
	return v1.JoinSecret{Secret: secret.Text(), Unstarted: nodeIDs(unstarted), Standalone: n.Cluster.Standalone()}, route.ChangeProblem(err)
}

func nodeIDs(ids []uint64) []int32 {
	return route.Convert(ids, func(id uint64) int32 { return int32(id) })
}

// evict does not require the node to be a member, because a removed node's disk may be stolen too.
func (n *routes) evict(ctx context.Context, in *nodeInput) (v1.NodeEviction, error) {
	unstarted, err := n.Cluster.Evict(ctx, uint64(in.ID))
	if err != nil {
		return v1.NodeEviction{}, route.ChangeProblem(err)
	}
	s := n.Cluster.Secrets()
	return v1.NodeEviction{
		AlsoRevoked: nodeIDs(unstarted),
		CAs:         int32(s.CAs), Users: int32(s.Users), ZooKeeperUsers: append([]string{}, s.ZooKeeperUsers...), Tokens: int32(s.Tokens),
	}, nil
}

func (n *routes) transfer(ctx context.Context, in *struct{ Body v1.ClusterLeader }) (route.None, error) {
	c, err := n.findMember(ctx, in.Body.Node)
	if err == nil && c.Leader != uint64(in.Body.Node) {
		err = metastore.Await(func(done func(error)) { n.Ensemble.Transfer(uint64(in.Body.Node), done) })
	}
	return route.None{}, route.ChangeProblem(err)
}

// DrainPreview is what a drain of this node would do.
type DrainPreview struct {
	Replicas int32  `json:"replicas" doc:"The replicas that would move to other nodes."`
	Refusal  string `json:"refusal,omitempty" doc:"Why the drain would be refused."`
}

func (n *routes) previewDrain(ctx context.Context, _ *struct{}) (DrainPreview, error) {
	replicas, refusal, err := n.Cluster.PreviewDrain(ctx)
	return DrainPreview{int32(replicas), refusal}, route.ChangeProblem(err)
}

func (n *routes) drain(ctx context.Context, _ *struct{}) (v1.NodeDrain, error) {
	status, err := n.Cluster.Drain(ctx)
	return v1.NodeDrain(status), route.ChangeProblem(err)
}

func (n *routes) cancelDrain(ctx context.Context, _ *struct{}) (route.None, error) {
	return route.None{}, route.ChangeProblem(n.Cluster.CancelDrain(ctx))
}
