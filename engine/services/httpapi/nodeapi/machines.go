package nodeapi

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"slices"
	"time"

	"cairn/engine/ensemble"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
)

const (
	// peerTimeout is how long a request waits for another node.
	peerTimeout = 3 * time.Second
	// historyTimeout is longer, because a history has up to 200 KB.
	historyTimeout = 10 * time.Second

	machineQuery = "machine"
	historyQuery = "machine-history"
)

// handleQueries begins to respond to the queries of other nodes.
func (n *routes) handleQueries() {
	n.Host.Handle(machineQuery, func(json.RawMessage) (any, error) { return n.ownMachine(), nil })
	n.Host.Handle(historyQuery, host.Decoded(func(minutes int32) (any, error) { return n.ownHistory(minutes), nil }))
	n.Host.Handle(problemsQuery, func(json.RawMessage) (any, error) {
		select {
		case <-n.Ready: // a diagnosis needs all services
			return n.ownProblems(context.Background()), nil
		default:
			return n.problems.Log(), nil
		}
	})
}

func (n *routes) addMachineRoutes(t *route.Table) {
	route.Handle(t, statusRoute("listMachines", "/machines", "Describe the machines of all nodes"), n.listMachines)
	route.Handle(t, statusRoute("getMachine", "/machine", "Describe a node's disks, flash wear, memory and temperature"), n.describeMachine)
	route.Handle(t, statusRoute("getMetricHistory", "/machine/history", "Get a node's main metrics of the last 24 hours"), n.metricHistory)
}

// NodeChoice selects the node that a request is about.
type NodeChoice struct {
	Node *int32 `query:"node" minimum:"1" doc:"The default is the node that serves the request."`
}

// choose returns the ID of the chosen node, or an error if that node is not a member.
func (n *routes) choose(ctx context.Context, in NodeChoice) (int32, error) {
	if in.Node == nil || *in.Node == n.id {
		return n.id, nil
	}
	_, err := n.findMember(ctx, *in.Node)
	return *in.Node, err
}

func (n *routes) query(ctx context.Context, timeout time.Duration, node int32, query string, request, response any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errors.New("no response in time"))
	defer cancel()
	switch err := n.Host.Query(ctx, node, query, request, response); {
	case errors.Is(err, errors.ErrUnsupported):
		return route.Errorf(http.StatusNotImplemented, "node_too_old", "node %d runs an older release that cannot report this: upgrade that node", node)
	case err != nil:
		return route.Errorf(http.StatusServiceUnavailable, "node_unreachable", "node %d does not respond: %v", node, err)
	}
	return nil
}

func (n *routes) machineOf(ctx context.Context, node int32) (m NodeMachine, err error) {
	if node == n.id {
		return n.ownMachine(), nil
	}
	err = n.query(ctx, peerTimeout, node, machineQuery, nil, &m)
	return m, err
}

func (n *routes) describeMachine(ctx context.Context, in *NodeChoice) (NodeMachine, error) {
	node, err := n.choose(ctx, *in)
	if err != nil {
		return NodeMachine{}, err
	}
	return n.machineOf(ctx, node)
}

// NodeMachines has one item for each member of the cluster, ordered by ID.
type NodeMachines struct {
	Nodes []NodeMachineResult `json:"nodes"`
}

// NodeMachineResult is a node's machine, or the reason why it is unknown.
type NodeMachineResult struct {
	Node    int32          `json:"node"`
	Machine *NodeMachine   `json:"machine,omitempty"`
	Error   *route.Problem `json:"error,omitempty" doc:"The code is node_unreachable or node_too_old."`
}

func (n *routes) listMachines(ctx context.Context, _ *struct{}) (NodeMachines, error) {
	waiting, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	c, _ := n.Cluster.AwaitStatus(waiting) // if the ensemble does not respond, only this node is listed
	ids := append(route.Convert(c.Members, func(m ensemble.ClusterMember) int32 { return int32(m.Server) }), n.id)
	slices.Sort(ids)
	all := host.QueryEach(slices.Compact(ids), func(node int32) (NodeMachine, error) { return n.machineOf(ctx, node) })
	return NodeMachines{route.Convert(all, func(r host.Response[NodeMachine]) NodeMachineResult {
		if r.Err != nil {
			return NodeMachineResult{Node: r.Node, Error: route.ProblemOf(r.Err)}
		}
		return NodeMachineResult{Node: r.Node, Machine: &r.Value}
	})}, nil
}

func (n *routes) metricHistory(ctx context.Context, in *struct {
	NodeChoice
	Minutes int32 `query:"minutes" default:"1440" minimum:"1" maximum:"1440" doc:"How far to look back."`
},
) (h MetricHistory, _ error) {
	node, err := n.choose(ctx, in.NodeChoice)
	now := float64(n.Clock.Now().Wall.UnixMilli())
	switch {
	case err != nil:
	case node == n.id:
		h = n.ownHistory(in.Minutes)
	default:
		err = n.query(ctx, historyTimeout, node, historyQuery, in.Minutes, &h)
	}
	for i, relative := range h.Times {
		h.Times[i] = math.Round(now+relative*1000) / 1000
	}
	return h, err
}
