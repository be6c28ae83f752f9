package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"cairn/engine/control/bootstrap"
	"cairn/engine/control/bootstrap/formation"
	"cairn/engine/control/floor"
	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/platform/identity"
)

const (
	// admitAttemptsMax limits the attempts to find an unused node ID.
	admitAttemptsMax = 100
	// admitTimeout limits the handling of one request that is authenticated by the join secret.
	admitTimeout = 10 * time.Second
)

// joinRequest is the JSON request that a new node sends to a member in order to join its cluster.
type joinRequest struct {
	Key   identity.Public `json:"key"`
	Port  int             `json:"port"`
	Build string          `json:"build"`
	// Advertise is the node's link-advertise. Without it, the node's address is the source address
	// of the request, with Port.
	Advertise string `json:"advertise,omitempty"`
	// Listed is the node's entry in its setting join, if it has one. Older releases ignore it.
	Listed listedAs `json:"listed,omitzero"`
	// Security is from Applicant.Describe.
	Security json.RawMessage `json:"security,omitempty"`
}

// listedAs is the ID and the address that a new node asks for. It gets the ID only if no node has had
// it.
type listedAs struct {
	Node    uint64 `json:"node"`
	Address string `json:"address"`
}

// joinResponse is the response to a joinRequest.
type joinResponse struct {
	Membership formation.Membership `json:"place"`
	Error      string               `json:"error,omitempty"`
	// Refused means that Error is a Refusal.
	Refused bool `json:"refused,omitempty"`
	// Security is for Applicant.Adopt.
	Security json.RawMessage `json:"security,omitempty"`
}

// joinHandler implements link.Joining. It serves clients that have proved only that they know the
// join secret.
type joinHandler struct{ m *Manager }

// Secret implements link.Joining. It returns the join secret that is stored in the replicated tree.
// While a new cluster is bootstrapping, the tree has no secret yet, but the other initial members
// may need the secret to connect. Secret then returns the secret from this node's settings, as it
// does for a static list that has no secret yet.
//
// Without a quorum, it returns the last secret that this node knows, so that new machines learn of
// the cluster and do not bootstrap another. That secret may have been replaced, so it opens only
// the status.
func (h joinHandler) Secret() (identity.Secret, bool) {
	if s, ok := h.currentSecret(); ok {
		return s, true
	}
	return h.m.LastSecret()
}

func (h joinHandler) currentSecret() (identity.Secret, bool) {
	s, ok := h.m.storedSecret()
	if !ok && (h.m.Bootstrapping() || h.m.hasUnstoredSecret()) {
		return *h.m.cfg.Secret, true
	}
	return s, ok
}

var noQuorumResponse = []byte(`{"error": "this node has no quorum: run cairn doctor on it, and try again later"}`)

// Join implements link.Joining. It handles three kinds of request: the status of a node that is
// looking for a cluster (package bootstrap), a userRequest, and a joinRequest.
func (h joinHandler) Join(from net.Addr, request []byte) []byte {
	m := h.m
	if status := bootstrap.StatusOf(request); status != nil {
		return m.handleBootstrapStatus(from, status)
	}
	if _, ok := h.currentSecret(); !ok {
		return noQuorumResponse
	}
	ctx, cancel := context.WithTimeout(context.Background(), admitTimeout)
	defer cancel()
	if response := m.handleUserRequest(ctx, from, request); response != nil {
		return response
	}
	response, err := m.handleJoinRequest(ctx, from, request)
	if err != nil {
		response.Error, response.Refused = err.Error(), errors.As(err, new(Refusal))
		m.log.Warn("cannot admit a node that presented the join secret", "from", from, "error", err)
	}
	b, err := json.Marshal(response)
	if err != nil {
		return nil
	}
	return b
}

// handleJoinRequest admits a new node, unless its release is too old or its security settings would
// open the cluster.
func (m *Manager) handleJoinRequest(ctx context.Context, from net.Addr, request []byte) (response joinResponse, err error) {
	var q joinRequest
	if err := json.Unmarshal(request, &q); err != nil {
		return response, fmt.Errorf("invalid join request: %w", err)
	}
	if err := floor.CheckBuild(q.Build); err != nil {
		return response, Refusal(err.Error())
	}
	if m.hasUnstoredSecret() { // the operator has given both nodes the secret, which counts as an invitation
		if err := m.SecureNodePort(ctx); err != nil {
			return response, err
		}
		return response, errors.New("the cluster has only now stored its join secret: try again")
	}
	if s, ok := m.storedSecret(); !ok || m.cfg.Secret != nil && m.Bootstrapping() && s != *m.cfg.Secret {
		return response, errors.New("the cluster is still bootstrapping, or its join secret has changed: try again in a moment")
	}
	sameSecret, err := m.checkSecretOp()
	if err != nil {
		return response, err
	}
	if response.Security, err = m.admitter(ctx, q.Security); err == nil {
		response.Membership, err = m.admit(ctx, from, q, sameSecret)
	}
	return response, err
}

// admit assigns a node ID to a new node. A repeated request with the same key gets the same ID.
// The key is stored only if the operation sameSecret succeeds, so that a concurrent eviction cannot
// overlook the node.
func (m *Manager) admit(ctx context.Context, from net.Addr, q joinRequest, sameSecret jute.Op) (formation.Membership, error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		return formation.Membership{}, err
	}
	for range admitAttemptsMax {
		a, err := m.LookUp(q.Key)
		if err != nil {
			return formation.Membership{}, err
		}
		a.prefer(q.Listed.Node)
		joining := quorum.Server{ID: int64(a.NodeID), Host: host, PeerPort: q.Port}
		if configured := cmp.Or(q.Advertise, q.Listed.Address); configured != "" {
			if joining, err = serverAt(joining.ID, configured); err == nil {
				err = m.checkAddressFree(ctx, a.Servers, joining)
			}
			if err != nil {
				return formation.Membership{}, err
			}
		}
		if !a.Known {
			at := keyPath(strconv.FormatUint(a.NodeID, 10))
			err = m.store.Write(ctx, sameSecret, jute.Op{Type: jute.OpCreate2, Path: at, Data: []byte(q.Key.String()), ACL: metastore.OpenACL})
			if errors.Is(err, catalog.ErrNodeExists) || errors.Is(err, ensemble.ErrUncertain) {
				// Look the key up again: either another node took this ID, or the write's outcome
				// is unknown.
				continue
			}
			if errors.Is(err, catalog.ErrBadVersion) {
				err = errors.New("the join secret has just been replaced: `cairn cluster secret` prints the new one")
			}
			if err != nil {
				return formation.Membership{}, err
			}
			m.log.Info("a node is joining the cluster", "node", a.NodeID, "from", from, "build", q.Build)
		}
		if err := m.replaceHolder(ctx, a.Servers, joining, q.Advertise == ""); err != nil {
			return formation.Membership{}, err
		}
		address := net.JoinHostPort(joining.Host, strconv.Itoa(joining.PeerPort))
		servers, err := m.freeAddress(ctx, a.Servers, joining, address)
		if err != nil {
			return formation.Membership{}, err
		}
		return formation.Next(servers, a.NodeID, address, a.Keys)
	}
	return formation.Membership{}, errors.New("too many nodes are joining at once: try again")
}

// Assignment is the result of LookUp: the node ID for a public key, and the cluster's membership at
// the time of the lookup.
type Assignment struct {
	// Known is true if the key already belongs to a node, and NodeID is then that node's ID.
	// Otherwise NodeID is the next ID that no node has ever had.
	NodeID uint64
	Known  bool
	// Servers is the ensemble's configuration, and Keys has the data of each node's key znode.
	Servers quorum.Config
	Keys    map[uint64]string
}

// prefer gives a new node the ID that it asks for, unless a node has had that ID. The key znode of a
// node stays after its removal.
func (a *Assignment) prefer(node uint64) {
	_, hasKey := a.Keys[node]
	_, member := a.Servers.Server(int64(node))
	if !a.Known && !hasKey && !member && node >= 1 && node <= quorum.ServersMax {
		a.NodeID = node
	}
}

// LookUp finds the node ID for a public key in this node's copy of the tree. It writes nothing.
func (m *Manager) LookUp(key identity.Public) (a Assignment, err error) {
	a.Keys = map[uint64]string{}
	viewErr := m.store.View(func(t *znode.Tree) {
		if a.Servers, err = metastore.ServersIn(t); err != nil {
			return
		}
		var roster quorum.Roster
		data, _, _ := t.Peek(quorum.PathRoster)
		if roster, err = quorum.ParseRoster(data); err != nil {
			return
		}
		highest := uint64(0)
		for _, member := range roster.Members {
			highest = max(highest, member.Server)
		}
		t.Walk(keysPath, func(name string, data []byte, _ jute.Stat) bool {
			if node, parseErr := strconv.ParseUint(path.Base(name), 10, 32); parseErr == nil {
				highest = max(highest, node)
				if a.Keys[node] = string(data); string(data) == key.String() {
					a.NodeID, a.Known = node, true
				}
			}
			return true
		})
		if !a.Known {
			a.NodeID = highest + 1
		}
	})
	return a, errors.Join(viewErr, err)
}

// freeAddress removes the joining node's address from any other member that the configuration still
// lists at that address. Such a member must have moved or left. freeAddress returns the resulting
// configuration.
func (m *Manager) freeAddress(ctx context.Context, c quorum.Config, joining quorum.Server, address string) (quorum.Config, error) {
	lines := displaced(c, joining)
	if len(lines) == 0 {
		return c, nil
	}
	err := m.store.Retry(ctx, func() error {
		return m.store.Reconfigure(jute.ReconfigRequest{Joining: strings.Join(lines, ","), CurConfigID: -1})
	})
	if err != nil {
		return c, fmt.Errorf("remove address %s from the configuration of the node that had it before: %w", address, err)
	}
	return m.store.Servers()
}
