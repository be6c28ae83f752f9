package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path"
	"strconv"
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
	"cairn/engine/formation"
	"cairn/engine/lobby"
	"cairn/platform/identity"
)

// gate is a node as the one who lets others in and shuts them out.
type gate struct{ *Node }

// open begins to speak to the other nodes. Whoever knows the secret may ask for a user from then on.
func (n gate) open() error {
	if n.peers == nil {
		return nil
	}
	if err := n.keepKeys(); err != nil {
		return err
	}
	n.peers.link.HandleJoining(n)
	n.peers.link.Start()
	n.tellKey()
	if n.peersDoor == nil {
		return nil
	}
	return n.openLate(n.peersDoor)
}

// Inviting is the body of POST /cluster/invite. It matters where the node was alone.
type Inviting struct {
	Address string `json:"address,omitempty"` // where the others reach this node
	Listen  string `json:"listen,omitempty"`  // where it listens for them; empty: everywhere, at that port
}

// Invitation is the answer to POST /cluster/invite.
type Invitation struct {
	// Again: the node was alone, and starts anew as the first of a cluster: ask again.
	Again   bool   `json:"again,omitempty"`
	Secret  string `json:"secret,omitempty"`
	Address string `json:"address,omitempty"` // where others may ask
}

// invite lets other machines join, and says how.
func (n gate) invite(ctx context.Context, address, listen string) (Invitation, error) {
	if n.byFile() {
		return Invitation{}, errFile
	}
	if n.cfg.Ensemble == nil {
		p, err := formation.First(address)
		p.Listen = listen
		if err == nil {
			err = writePlace(n.files, p)
		}
		n.placed.Store(err == nil)
		return Invitation{Again: true}, err
	}
	if err := n.onlyKeys(ctx); err != nil {
		return Invitation{}, err
	}
	secret, err := n.secret(ctx)
	if err != nil {
		return Invitation{}, err
	}
	own, _ := n.cfg.Ensemble.Servers.Server(int64(n.id.Number))
	return Invitation{Secret: secret.Text(), Address: own.PeerAddress()}, nil
}

// onlyKeys ends all talk in the clear, once the key of every node is known.
func (n gate) onlyKeys(ctx context.Context) error {
	lacking, only, err := n.lacking()
	switch {
	case err != nil || only:
		return err
	case len(lacking) > 0:
		return fmt.Errorf("server %s has no key yet: start this version of cairn there, and invite again", strings.Join(lacking, ", "))
	}
	return n.insist(ctx, append(n.ownKey(), jute.Op{Type: jute.OpSetData, Path: keysPath, Data: []byte(onlyKeys), Version: -1})...)
}

// mayHide tells why the tree can have no secrets: a node of the first release shows them to
// ZooKeeper's clients. It has no key.
func (n gate) mayHide() error {
	if n.cfg.Ensemble == nil {
		return nil
	}
	lacking, only, err := n.lacking()
	if err != nil || only || len(lacking) == 0 {
		return err
	}
	return fmt.Errorf("server %s may run an older version, which hides nothing from ZooKeeper's clients: start this version there first", strings.Join(lacking, ", "))
}

// lacking are the servers that have no key, and whether only keys count.
func (n gate) lacking() (servers []string, only bool, err error) {
	err = n.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		data, _, _ := t.Peek(keysPath)
		only = string(data) == onlyKeys
		c, _ := serversIn(t) // it is the ensemble's own text
		for _, s := range c.Servers {
			var key identity.Public
			text, _, _ := t.Peek(path.Join(keysPath, strconv.FormatInt(s.ID, 10)))
			if key.UnmarshalText(text) != nil && s.ID != int64(n.id.Number) {
				servers = append(servers, strconv.FormatInt(s.ID, 10))
			}
		}
	})
	return servers, only, err
}

// secret is the cluster's, which the first invitation draws.
func (n gate) secret(ctx context.Context) (identity.Secret, error) {
	for {
		if s, ok := n.told(); ok {
			return s, nil
		}
		s, err := identity.NewSecret(n.deps.Random)
		if err != nil {
			return s, err
		}
		if n.cfg.Secret != nil { // others may wait that have the same
			s = *n.cfg.Secret
		}
		err = n.insist(ctx, jute.Op{Type: znode.OpEnsure, Path: path.Dir(joinSecret)},
			jute.Op{Type: jute.OpCreate2, Path: joinSecret, Data: []byte(s.Text()), ACL: openACL})
		if err != nil && !errors.Is(err, catalog.ErrNodeExists) {
			return s, err
		}
	}
}

// Secret implements link.Joining. While a cluster is being founded, its tree does not have the
// secret yet, and some of the founders still ask by it.
func (n gate) Secret() (identity.Secret, bool) {
	s, ok := n.told()
	if !ok && n.founding.Load() {
		return *n.cfg.Secret, true
	}
	return s, ok
}

// told is the secret that the tree has.
func (n gate) told() (s identity.Secret, ok bool) {
	var text []byte
	if n.ensemble == nil || n.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) { text, _, _ = t.Peek(joinSecret) }) != nil {
		return s, false
	}
	s, err := identity.ParseSecret(string(text))
	return s, err == nil
}

// application is what a machine says that wants to join, as JSON.
type application struct {
	Key   identity.Public `json:"key"`
	Port  int             `json:"port"`
	Build string          `json:"build"`
}

// admission is the answer.
type admission struct {
	Place formation.Place `json:"place"`
	Error string          `json:"error,omitempty"`
}

// Join implements link.Joining: it gives a machine a number, the same one each time that it asks.
func (n gate) Join(from net.Addr, question []byte) []byte {
	if standing := lobby.Asked(question); standing != nil {
		return n.answerStanding(from, standing)
	}
	var a admission
	ctx, cancel := context.WithTimeout(context.Background(), joinPatience)
	defer cancel()
	if answer := n.grant(ctx, from, question); answer != nil {
		return answer
	}
	p, err := n.admit(ctx, from, question)
	if a.Place = p; err != nil {
		a.Error = err.Error()
		n.deps.Observer.Log.Warn("a machine that knows the secret cannot join", "from", from, "error", err)
	}
	b, err := json.Marshal(a)
	if err != nil {
		return nil
	}
	return b
}

func (n gate) admit(ctx context.Context, from net.Addr, question []byte) (formation.Place, error) {
	var q application
	if err := json.Unmarshal(question, &q); err != nil {
		return formation.Place{}, fmt.Errorf("it does not say who it is: %w", err)
	}
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		return formation.Place{}, err
	}
	address := net.JoinHostPort(host, strconv.Itoa(q.Port))
	if s, ok := n.told(); !ok || n.cfg.Secret != nil && n.founding.Load() && s != *n.cfg.Secret {
		return formation.Place{}, errors.New("the cluster is being founded, or has another secret by now: try again in a moment")
	}
	for range joiningMax {
		c, keys, number, known, err := n.numbers(q.Key)
		if err != nil {
			return formation.Place{}, err
		}
		if !known {
			at := path.Join(keysPath, strconv.FormatUint(number, 10))
			err = n.proposeInternal(ctx, jute.Op{Type: jute.OpCreate2, Path: at, Data: []byte(q.Key.String()), ACL: openACL})
			if errors.Is(err, catalog.ErrNodeExists) || errors.Is(err, ensemble.ErrUncertain) {
				continue // another machine was quicker, or this one's number may be there already
			}
			if err != nil {
				return formation.Place{}, err
			}
			n.deps.Observer.Log.Info("a machine joins", "server", number, "from", from, "build", q.Build)
		}
		if c, err = n.displace(ctx, c, number, address); err != nil {
			return formation.Place{}, err
		}
		return formation.Next(c, number, address, keys)
	}
	return formation.Place{}, errors.New("too many machines join at once: try again")
}

// numbers is who belongs to the cluster, and the number of the machine with that key, or the next
// one that nobody had.
func (n gate) numbers(key identity.Public) (c quorum.Config, keys map[uint64]string, number uint64, known bool, err error) {
	keys = map[uint64]string{}
	verr := n.ensemble.View(func(t *znode.Tree, _ *ensemble.Watches) {
		if c, err = serversIn(t); err != nil {
			return
		}
		var roster quorum.Roster
		data, _, _ := t.Peek(quorum.PathRoster)
		if roster, err = quorum.ParseRoster(data); err != nil {
			return
		}
		last := uint64(0)
		for _, m := range roster.Members {
			last = max(last, m.Server)
		}
		t.Walk(keysPath, func(name string, data []byte, _ jute.Stat) bool {
			if server, perr := strconv.ParseUint(path.Base(name), 10, 32); perr == nil {
				last = max(last, server)
				if keys[server] = string(data); string(data) == key.String() {
					number, known = server, true
				}
			}
			return true
		})
		if !known {
			number = last + 1
		}
	})
	return c, keys, number, known, errors.Join(verr, err)
}

func (n gate) serveInvite(w http.ResponseWriter, r *http.Request) {
	var q Inviting
	err := decodeBody(r, &q)
	var out Invitation
	if err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), clusterTime)
		defer cancel()
		out, err = n.invite(ctx, q.Address, q.Listen)
	}
	answerInvitation(w, out, err)
}

func answerInvitation(w http.ResponseWriter, out Invitation, err error) {
	if err != nil {
		answerStatus(w, err, http.StatusConflict)
		return
	}
	answerJSON(w, out)
}
