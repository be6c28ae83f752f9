package membership

import (
	"encoding/json"
	"fmt"
	"time"

	"cairn/engine/ensemble/quorum"
)

// Any machine may send a membership request to a port that does not require TLS. An empty data
// directory therefore becomes a member only in these cases:
//
//   - Its node is authenticated (Caller.Authenticated).
//   - Its server id is in the configuration, and the leader finds the directory at the address that
//     is listed for that id.
//
// The leader connects to the listed address instead of comparing it with the request's source
// address. The two differ behind NAT and on a machine with several addresses, whereas every member
// must accept connections at its listed address.

// addressCheck is the leader's latest request to a member's address.
type addressCheck struct {
	pending bool
	claimed string // the name of the data directory that caused the request
	found   string // the name in the response; empty if there was none
	at      time.Duration
}

// statusOfApplicant returns the status of an empty server that has no raft id.
func (m *Members) statusOfApplicant(q *Request) Response {
	if q.From.Authenticated {
		m.noteApplicant(q.Server, q.Line)
		return Response{State: StateUnknownServer}
	}
	m.noteApplicant(q.Server, "") // a reconfig that adds this server counts it as online
	listed, ok := m.servers.Server(int64(q.Server))
	if !ok {
		return m.refuseUnlisted(q)
	}
	// A standalone node that became the first of a list has stored the list, but raft ids for none of
	// the other servers.
	if m.cfg.Admit && m.raft.Ready {
		if response, ok := m.checkAddress(q); !ok {
			return response
		}
		m.noteApplicant(q.Server, listed.Text())
	}
	return Response{State: StateUnknownServer}
}

// refuseUnlisted responds to an unauthenticated server that is not in the configuration.
func (m *Members) refuseUnlisted(q *Request) Response {
	remedy := "add it with reconfig, or with `cairn cluster add`"
	if m.cfg.Admit {
		remedy = "erase the new node's data and give it the cluster's join secret in the setting secret-file, or list it with `cairn cluster add`"
	}
	return m.refuse(q, StateUnknownServer, fmt.Sprintf("node %d is not in the cluster's list of nodes: %s", q.Server, remedy))
}

func (m *Members) refuse(q *Request, state State, why string) Response {
	m.logRejection(q.Server, why, "from", q.From.Address)
	return Response{State: state, Refusal: why}
}

// checkAddress reports whether an empty data directory may take over its server id. If it may not,
// or not yet, checkAddress also returns the response.
func (m *Members) checkAddress(q *Request) (_ Response, ok bool) {
	check := m.addressChecks[q.Server]
	current := m.raft.Now-check.at <= applicantTimeout
	if q.From.Authenticated || (current && check.found == q.Disk) {
		return Response{}, true
	}
	if check.pending || m.deps.Request == nil {
		return Response{State: StateWait}, false
	}
	m.addressChecks[q.Server] = addressCheck{pending: true, claimed: q.Disk}
	m.deps.Request(q.Server, ForAddress, m.EncodedRequest(false))
	if !current || check.claimed != q.Disk {
		return Response{State: StateWait}, false
	}
	listed, _ := m.servers.Server(int64(q.Server))
	return m.refuse(q, StateWait, fmt.Sprintf("the leader does not reach the new node %d at its listed address %s: "+
		"make the node reachable there, or change the address with `cairn cluster add`", q.Server, listed.PeerAddress())), false
}

// onAddressResponse completes an addressCheck.
func (m *Members) onAddressResponse(server uint64, b []byte, err error) {
	check := addressCheck{claimed: m.addressChecks[server].claimed, at: m.raft.Now}
	var a Response
	if err == nil && json.Unmarshal(b, &a) == nil {
		check.found = a.Disk
	}
	m.addressChecks[server] = check
}

// Inquiry returns a request that asks whether a server id is in the configuration, for a node that
// has no data directory yet. The request has a raft id, so that no build takes it for a request to
// join.
func Inquiry(server uint64) []byte { return encode(inquiry(server)) }

func inquiry(server uint64) Request {
	return Request{Server: server, Disk: "none", Raft: quorum.RaftID(server, 0), Inquiry: true}
}

// Restrict reduces the request of a Caller with Inquiry to what any machine may ask. It cannot speak
// for a member. A server that is not listed learns so, and counts as waiting to be added.
func (m *Members) Restrict(q *Request) {
	if !q.From.Inquiry {
		return
	}
	allowed := inquiry(q.Server)
	if _, listed := m.servers.Server(int64(q.Server)); !listed {
		allowed = Request{Server: q.Server, Disk: q.Disk, Raft: q.Raft, Rules: q.Rules, Ensemble: q.Ensemble, Inquiry: q.Inquiry}
	}
	allowed.From = q.From
	*q = allowed
}

func (m *Members) respondInquiry(q *Request) Response {
	if _, listed := m.servers.Server(int64(q.Server)); !listed {
		return m.refuseUnlisted(q)
	}
	return Response{State: StateWait}
}

// ParseInquiry returns the configuration in the response to an Inquiry. It is empty unless the
// responder is a member of an ensemble.
func ParseInquiry(response []byte) quorum.Config {
	var a Response
	if json.Unmarshal(response, &a) != nil {
		return quorum.Config{}
	}
	c, err := quorum.ParseConfig(a.Servers)
	if err != nil {
		return quorum.Config{}
	}
	return c
}
