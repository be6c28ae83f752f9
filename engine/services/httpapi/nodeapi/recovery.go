package nodeapi

import (
	"context"
	"fmt"
	"iter"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/route"
)

const (
	// surveyTimeout outlasts the attempts to reach a node at each of its addresses.
	surveyTimeout = time.Minute
	// lossTopicsMax is how many topics one sentence of a plan names.
	lossTopicsMax = 10
)

func (n *routes) addRecoveryRoutes(t *route.Table) {
	newRoute := route.Route{Path: "/cluster", Tag: "Nodes", Access: route.Admins, Timeout: surveyTimeout}.With
	route.Handle(t, newRoute("planRecovery", http.MethodGet, "/recovery", "Tell what a recovery from quorum loss would do on this node", ""), n.planRecovery)
	route.Handle(t, newRoute("recoverCluster", http.MethodPost, "/recovery", "Restart this node as the only voter",
		"Writes that have not reached it are lost. The request is refused while a quorum or a newer log is reachable."), n.recoverCluster)
	route.Handle(t, newRoute("rejoinCluster", http.MethodPost, "/rejoin", "Set this node's log aside, and join the cluster that its peers have formed", ""), n.rejoin)
}

func (n *routes) recoverCluster(ctx context.Context, in *struct{ Body v1.RecoveryRequest }) (route.None, error) {
	return route.None{}, route.ChangeProblem(n.Cluster.Recover(ctx, in.Body.Off))
}

func (n *routes) rejoin(ctx context.Context, _ *struct{}) (route.None, error) {
	return route.None{}, route.ChangeProblem(n.Cluster.Rejoin(ctx))
}

func (n *routes) planRecovery(ctx context.Context, _ *struct{}) (v1.RecoveryPlan, error) {
	s, err := n.Ensemble.Survey(ctx)
	if err != nil {
		return v1.RecoveryPlan{}, route.ChangeProblem(err)
	}
	c, err := n.Cluster.AwaitStatus(ctx)
	describe := func(server uint64) v1.RecoveryNode { return recoveryNode(c, server) }
	p := v1.RecoveryPlan{
		Node: n.id, Ensemble: s.Own.Ensemble, Quorum: s.Own.Led, Fence: s.Fence.String(),
		RecoveryRefusal: refusalText(s.CheckRecovery()), RejoinRefusal: refusalText(s.CheckRejoin()),
		Absent: route.Convert(s.Absent(), describe), Rivals: route.Convert(s.Rivals(), describe),
		Losses: []string{"Records, znodes and changes of topics, users, ACLs and secrets that have not reached this node. " +
			"If it was offline before the others failed, that is everything since then."},
	}
	if newest := s.Newest(); newest != 0 {
		p.Newest = new(describe(newest))
	}
	if err != nil || p.Quorum {
		return p, route.ChangeProblem(err)
	}
	last, err := metastore.LastCatalog(n.Ensemble)
	p.Losses = append(p.Losses, topicLosses(last.Topics(), append(s.Absent(), s.Rivals()...))...)
	return p, route.ChangeProblem(err)
}

func recoveryNode(c ensemble.Cluster, server uint64) v1.RecoveryNode {
	node := v1.RecoveryNode{Node: int32(server)}
	for _, m := range c.Members {
		if m.Server == server {
			node.Host, _, _ = net.SplitHostPort(m.Peer) // the ensemble has formatted it
		}
	}
	return node
}

func refusalText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// topicLosses names the topics that have no complete copy without the lost nodes.
func topicLosses(topics iter.Seq[*catalog.Topic], lost []uint64) (losses []string) {
	remains := func(id int32) bool { return !slices.Contains(lost, uint64(id)) }
	var gone, behind []string
	for t := range topics {
		for _, p := range t.Partitions {
			switch {
			case t.Deleting:
			case !slices.ContainsFunc(p.Replicas, remains):
				gone = append(gone, t.Name)
			case !slices.ContainsFunc(p.Replicas, func(id int32) bool { return remains(id) && p.CountsOn(id) }):
				behind = append(behind, t.Name)
			}
		}
	}
	if len(gone) > 0 {
		losses = append(losses, "All records of partitions without a remaining replica, in "+someTopics(gone)+".")
	}
	if len(behind) > 0 {
		losses = append(losses, "The latest records of partitions whose remaining replicas were not in sync, in "+someTopics(behind)+".")
	}
	return losses
}

func someTopics(names []string) string {
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > lossTopicsMax {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:lossTopicsMax], ", "), len(names)-lossTopicsMax)
	}
	return strings.Join(names, ", ")
}
