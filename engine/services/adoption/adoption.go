// Package adoption is the service with which an admin adds an unclaimed machine to the cluster, possibly
// in place of a dead node. Package claim has the protocol.
//
// The service has no state, and uses the network only during a request.
package adoption

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/base/backoff"
	"cairn/engine/control/cluster"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/servicekit/route"
	"cairn/platform/appliance/claim"
)

const (
	joinTimeout  = 5 * time.Minute
	pollInterval = time.Second
)

// members is the part of cluster.Manager that an adoption uses.
type members interface {
	AwaitStatus(context.Context) (ensemble.Cluster, error)
	Invite(context.Context, cluster.Inviting) (cluster.Invitation, error)
	Reconfigure(context.Context, jute.ReconfigRequest) error
}

// adopter adds machines to a cluster.
type adopter struct {
	cluster members
	send    func(context.Context, claim.Target, string, claim.Request) error
	ready   func(ctx context.Context, address string) bool
}

// adopt returns the new node's ID. It removes the replaced node only after the new one has joined.
func (a adopter) adopt(ctx context.Context, q Adoption) (id int32, _ error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	before, err := a.cluster.AwaitStatus(ctx)
	if err == nil {
		err = checkReplaced(before, q.Replaces)
	}
	if err != nil {
		return 0, err
	}
	invitation, err := a.cluster.Invite(ctx, cluster.Inviting{})
	if err != nil {
		return 0, route.ChangeProblem(err)
	}
	settings := claim.JoinSettings(invitation.Secret, []string{invitation.Address}) + q.Settings
	err = a.send(ctx, claim.Target(q.Machine), claim.PathCommit, claim.Request{ID: rand.Text(), Settings: settings})
	if err != nil {
		return 0, conflict("%v", err)
	}
	if id = a.awaitJoin(ctx, before, q); id == 0 {
		return 0, conflict("the machine has its settings, but has not joined yet, and no node was removed: "+
			"its console on port 9600 of %s shows why", q.Machine.Address)
	}
	if err := a.remove(ctx, q.Replaces); err != nil {
		return 0, conflict("the machine has joined as node %d, but node %d was not removed: %v", id, q.Replaces, err)
	}
	return id, nil
}

// awaitJoin returns the node of the adopted machine once it is running, or 0. Other machines may join at
// the same time. A machine with two networks may join from its other address, so it is asked too.
func (a adopter) awaitJoin(ctx context.Context, before ensemble.Cluster, q Adoption) int32 {
	for backoff.Sleep(ctx, pollInterval) {
		now, _ := a.cluster.AwaitStatus(ctx) // an election is no reason to give up
		added := slices.DeleteFunc(slices.Clone(now.Members), func(m ensemble.ClusterMember) bool {
			return find(before, m.Server) != nil
		})
		if i := slices.IndexFunc(added, q.hasAddressOf); i >= 0 {
			added = added[i : i+1]
		} else if len(added) == 0 || !a.ready(ctx, q.Machine.Address) {
			continue
		}
		if !slices.ContainsFunc(added, stillJoining) {
			return int32(added[len(added)-1].Server)
		}
	}
	return 0
}

func stillJoining(m ensemble.ClusterMember) bool { return !m.Alive || m.State == "joining" }

// hasAddressOf reports whether a member is at the machine's address, or at a static one of its settings.
func (q Adoption) hasAddressOf(m ensemble.ClusterMember) bool {
	host, _, err := net.SplitHostPort(m.Peer)
	settings := strings.ReplaceAll(q.Settings, "'", `"`)
	return err == nil && (host == q.Machine.Address || strings.Contains(settings, `"`+host+"/"))
}

// remove retries, because the cluster may be changing its voters for the new node.
func (a adopter) remove(ctx context.Context, id int32) error {
	for {
		now, err := a.cluster.AwaitStatus(ctx)
		if id == 0 || (err == nil && now.Serving && find(now, uint64(id)) == nil) {
			return nil
		}
		if err == nil && now.Serving {
			if err := checkReplaced(now, id); err != nil {
				return err
			}
			leaving := jute.ReconfigRequest{Leaving: strconv.Itoa(int(id)), CurConfigID: now.Version}
			if err = a.cluster.Reconfigure(ctx, leaving); err == nil {
				return nil
			}
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return cmp.Or(err, errNoQuorum)
		}
	}
}

var errNoQuorum = conflict("the cluster has no quorum: start the missing nodes first")

func checkReplaced(c ensemble.Cluster, id int32) error {
	switch m := find(c, uint64(id)); {
	case !c.Serving:
		return errNoQuorum
	case id == 0:
		return nil
	case m == nil:
		return route.Errorf(http.StatusNotFound, "node_not_found", "node %d is not a member of the cluster", id)
	case m.Alive:
		return conflict("node %d is running, and only a dead node can be replaced", id)
	}
	return nil
}

func find(c ensemble.Cluster, id uint64) *ensemble.ClusterMember {
	if i := slices.IndexFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Server == id }); i >= 0 {
		return &c.Members[i]
	}
	return nil
}

func conflict(format string, args ...any) error {
	return route.WithStatus(http.StatusConflict, fmt.Errorf(format, args...))
}
