package security

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/broker"
	"cairn/engine/control/doctor"
)

// The security settings of the other nodes cannot be read. Grade: bad.
const codeSecurityUnknown doctor.Code = "security-unknown"

// Status is the response to GET /security.
type Status struct {
	// Policy is nil if the cluster has never had a policy.
	Policy *policy.Policy `json:"policy"`
	// NodePort says whether the port for traffic between nodes requires the nodes' keys. It is empty
	// on a standalone node, and while this node has no quorum.
	NodePort policy.Mode `json:"node_port_authentication,omitempty"`
	Nodes    []Node      `json:"nodes"`
	// Inherited is the access that the cluster has kept from an earlier release, or nil.
	Inherited *policy.Inheritance `json:"inherited,omitempty"`
	// Findings are what `cairn doctor` says about security.
	Findings []doctor.Finding `json:"findings"`
}

// NodeState says whether a node has reported its security settings.
type NodeState string

// The states of a node.
const (
	Online  NodeState = "online"
	Offline NodeState = "offline"
	// Silent means that the node is online but did not respond.
	// Only its Kafka listeners are known.
	Silent NodeState = "silent"
)

// Node is what one member requires of clients, by its own settings and the policy together.
type Node struct {
	ID    uint64    `json:"id"`
	State NodeState `json:"state"`
	Build string    `json:"build,omitempty"`
	// Peer is the node's address for traffic between nodes.
	Peer string `json:"peer,omitempty"`
	policy.Node

	report report
}

// Settings returns what an online node requires by its own settings alone.
func (n *Node) Settings() policy.Node { return n.report.Settings }

// peerRequest asks another node for its report.
type peerRequest struct {
	Security bool `json:"security"`
	plan
}

// plan is a change for which a node lists the clients that it would refuse. It may be zero.
type plan struct {
	Policy        *policy.Policy `json:"planned,omitempty"`
	EndsInherited bool           `json:"ends_inherited,omitempty"`
}

// report is a node's response to a peerRequest.
type report struct {
	ID       uint64      `json:"id"`
	Settings policy.Node `json:"settings"`
	// Enforced is the policy that the node enforces. Saved means that the policy is also on disk.
	Enforced policy.Policy `json:"enforced"`
	Saved    bool          `json:"saved"`
	Refused  []Refused     `json:"refused,omitempty"`
	// Omitted is the number of further clients that did not fit into Refused.
	Omitted int `json:"omitted,omitempty"`
	// Access includes Enforced. It is nil in the report of an earlier release.
	Access *policy.Access `json:"access,omitempty"`
	// Inheritable is what the node's clients need. It is set while the cluster awaits its migration.
	Inheritable *policy.Waivers `json:"inheritable,omitempty"`
	// Addresses are the node's own IP addresses, and RefusedAddresses those of the Kafka clients that
	// the network rule refuses. An earlier release reports neither.
	Addresses        []string `json:"addresses,omitempty"`
	RefusedAddresses []string `json:"refused_addresses,omitempty"`
}

// Refused is a client that a planned policy would refuse.
type Refused struct {
	Node uint64 `json:"node"`
	policy.Client
	Reason string `json:"reason"`
}

// HandlePeerRequest responds to the request that another node's Service sends. It returns nil for
// any other request.
func (s *Service) HandlePeerRequest(request []byte) []byte {
	var q peerRequest
	if json.Unmarshal(request, &q) != nil || !q.Security {
		return nil
	}
	for r := s.report(q.plan); ; r.keep(len(r.Refused) / 2) {
		if b, _ := json.Marshal(r); len(b) <= limits.RefusedClientsBytesMax || len(r.Refused) == 0 { // plain data always encodes
			return b
		}
	}
}

// report describes this node. If a change is planned, the report lists the clients that the node
// serves now and would refuse afterwards.
func (s *Service) report(planned plan) report {
	lineage, access := s.currentLineage(), s.Access()
	r := report{ID: uint64(s.cfg.NodeID), Settings: s.settings(), Enforced: access.Policy, Access: access}
	r.Saved = *s.applied.Load() == r.Enforced
	if lineage.unmigrated() && s.listening.Load() {
		r.Inheritable = new(s.inheritable(lineage))
	}
	if planned == (plan{}) {
		r.Addresses, r.RefusedAddresses = ownAddresses(), s.refusedAddresses()
		return r
	}
	next := *access
	if planned.Policy != nil {
		next.Policy = *planned.Policy
	}
	if planned.EndsInherited {
		next.Inherited = nil
	}
	var clients []policy.Client
	all := s.servers.Load()
	if all.broker != nil {
		clients = broker.ServerOf(all.broker).Clients()
	}
	if all.zookeeper != nil {
		clients = append(clients, all.zookeeper.Server().Clients()...)
	}
	for _, c := range append(clients, s.deps.Listeners.Clients()...) {
		if reason := next.Objection(c); reason != "" && access.Objection(c) == "" {
			r.Refused = append(r.Refused, Refused{r.ID, c, reason})
		}
	}
	r.keep(limits.RefusedClientsMax)
	return r
}

// keep shortens the list of refused clients to at most n.
func (r *report) keep(n int) {
	if extra := len(r.Refused) - n; extra > 0 {
		r.Refused, r.Omitted = r.Refused[:n], r.Omitted+extra
	}
}

// surveyTimeout is how long a survey waits for the list of members, and again for their reports.
const surveyTimeout = 3 * time.Second

// survey returns all members, each with its report if it responds. It always includes this node.
// The error says why the list may be incomplete.
func (s *Service) survey(ctx context.Context, planned plan) ([]Node, error) {
	own := s.online(s.report(planned))
	listing, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	status, err := s.deps.Cluster.AwaitStatus(listing)
	if err == nil && status.Leader == 0 {
		err = errors.New(status.Problem)
	}
	if err != nil {
		return []Node{own}, fmt.Errorf("the cluster has no quorum, so the other nodes are unknown: %w", err)
	}
	request, _ := json.Marshal(peerRequest{true, planned}) // plain data always encodes
	responses := map[uint64]chan []byte{}
	for _, m := range status.Members {
		if m.Server != own.ID && m.State != "leaving" {
			response := make(chan []byte, 1)
			responses[m.Server] = response
			if !m.Alive {
				close(response)
				continue
			}
			go func() {
				b, _ := s.deps.Request(m.Server, request) // a failure shows as the state Silent
				response <- b
			}()
		}
	}
	waiting, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var nodes []Node
	for _, m := range status.Members {
		n := own
		if response := responses[m.Server]; response != nil {
			n = s.nodeOf(m.Server, m.Alive, receive(waiting, response))
		} else if m.Server != own.ID {
			continue
		}
		n.Build, n.Peer = m.Build, m.Peer
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// receive returns the response, or nil if none has arrived by the end of the context.
func receive(ctx context.Context, response <-chan []byte) []byte {
	select {
	case b := <-response:
		return b
	case <-ctx.Done():
	}
	select {
	case b := <-response:
		return b
	default:
		return nil
	}
}

// nodeOf describes another member, given its response to a peerRequest.
func (s *Service) nodeOf(id uint64, alive bool, response []byte) Node {
	var r report
	if json.Unmarshal(response, &r) == nil && r.ID == id {
		return s.online(r)
	}
	n := Node{ID: id, State: Offline, Node: policy.Node{Listeners: []policy.Listener{}}}
	if !alive {
		return n
	}
	n.State = Silent
	if b := s.servers.Load().broker; b != nil {
		if registered := b.Catalog().Broker(int32(id)); registered != nil {
			n.Node = describeRegistered(registered)
		}
	}
	return n
}

func (s *Service) online(r report) Node {
	access := cmp.Or(r.Access, &policy.Access{Policy: r.Enforced})
	return Node{ID: r.ID, State: Online, Node: r.Settings.Under(access, s.deps.Accounts.Users.Any()), report: r}
}

// Status describes the policy and the listeners of all nodes. Without a quorum, it describes only
// this node.
func (s *Service) Status(ctx context.Context) Status {
	facts, nodes, err := s.facts(ctx)
	status := Status{Policy: savedOf(s.stored.Get()).Policy, NodePort: facts.NodePort, Nodes: nodes, Findings: facts.Findings()}
	overruled := facts.Policy.Active() && !facts.Policy.InTransition()
	if stored := s.currentLineage().stored; stored != nil && stored.Waivers.OnNetwork() && !overruled {
		status.Inherited = stored
	}
	if err != nil {
		status.Findings = append([]doctor.Finding{{Grade: doctor.Bad, Code: codeSecurityUnknown, Subject: "cluster", Text: err.Error()}}, status.Findings...)
	}
	status.Findings = append(status.Findings, s.deps.Accounts.Overlap().Findings()...)
	return status
}

// Facts implements health.FactSource.
func (s *Service) Facts() func(*doctor.Facts) {
	facts, _, _ := s.facts(context.Background()) // doctor reports a missing quorum by itself
	return func(f *doctor.Facts) { f.Security = facts }
}

func (s *Service) facts(ctx context.Context) (doctor.Security, []Node, error) {
	nodes, err := s.survey(ctx, plan{})
	_, hasAdmin := s.deps.Accounts.AdminExists()
	f := doctor.Security{Policy: s.deps.Live.Get(), Nodes: map[uint64]policy.Node{}, NoAdmin: s.caughtUp.Load() && !hasAdmin, Inherited: s.inheritedFacts()}
	if open, err := s.deps.Cluster.NodePortOpen(); err == nil && !s.deps.Cluster.Standalone() {
		byAddress := s.deps.Cluster.ChecksAddresses() && !f.Policy.Active() // a policy demands listed keys
		f.NodePort = policy.RequiredIf(!open || byAddress)
	}
	f.MemberRefusals = memberRefusals(nodes)
	for _, n := range nodes {
		if n.State == Silent {
			f.Silent = append(f.Silent, n.ID)
		}
		f.Nodes[n.ID] = n.Node
		f.NodesOnNetwork = f.NodesOnNetwork || (n.Peer != "" && policy.Listener{Address: n.Peer}.OnNetwork())
	}
	return f, nodes, err
}
