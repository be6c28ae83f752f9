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

	"cairn/engine/broker/catalog"
	"cairn/engine/console"
	"cairn/engine/datadir"
	"cairn/engine/doctor"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/formation"
	"cairn/engine/lobby"
	"cairn/platform/identity"
)

// Forming says how a machine that belongs to no cluster finds one, or founds one with others.
type Forming struct {
	Secret identity.Secret
	// Expect is how many machines found a cluster; 0: this one waits for a cluster that exists.
	Expect int
	// Known are addresses where other machines may be, and Own says where they reach this one, unless
	// Listen names a host; "" while it has no address.
	Known []string
	Own   func() string
	// Listen is the address for other machines.
	Listen string
	// Find looks for other machines once.
	Find func(found func(address string))
	// Waits is told the machine's name, and how to ask what it waits for.
	Waits func(name string, waits func() string)
}

// Form returns once the data directory says to which cluster the node belongs, or at once where it
// does. A machine that somebody uses stays alone: it would lose what it holds.
func Form(ctx context.Context, cfg Config, deps Deps, f Forming) error {
	n := &Node{cfg: cfg, deps: deps, readySoon: make(chan struct{})}
	return errors.Join(n.form(ctx, f), n.Close())
}

func (n *Node) form(ctx context.Context, f Forming) error {
	_, err := n.deps.FS.Stat(path.Join(n.cfg.Data, ensembleDir))
	ran := err == nil
	if err := n.openData(); err != nil || n.cfg.Ensemble != nil {
		return err
	}
	if ran {
		if used, err := n.isUsed(); err != nil || used {
			return err
		}
	}
	key, err := identity.ReadOrMake(n.deps.FS, n.cfg.Data, n.deps.Random)
	if err != nil {
		return err
	}
	n.files.Verify(machineKeyFile) // makes the copy of a new key
	host, text, err := net.SplitHostPort(f.Listen)
	if err != nil {
		return err
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	told := host != "" && !net.ParseIP(host).IsUnspecified()
	if told {
		f.Own = func() string { return f.Listen }
	}
	set, err := lobby.Wait(ctx,
		lobby.Waiting{
			Config: lobby.Config{Dir: n.cfg.Data, Expect: f.Expect, Own: formation.Machine{Key: key.Public().String(), Address: f.Own()}, Told: told, Port: port, Known: f.Known},
			Secret: f.Secret, Key: key, Listen: f.Listen,
		},
		lobby.Outside{
			Deps:   lobby.Deps{Runtime: n.deps.Runtime, FS: n.deps.FS, Random: n.deps.Random, Log: n.deps.Observer.Log, Find: f.Find, Own: f.Own},
			Listen: n.deps.Listen, Dial: n.deps.Dial, Observer: n.deps.Observer,
			Enter: func(ctx context.Context, address string) error {
				return n.apply(ctx, Joining{Address: address, Port: port, Listen: f.Listen}, f.Secret)
			},
			Waits: func(waits func() string) { f.Waits(nameOf(key.Public().String()), waits); n.showWaiting(waits) },
		})
	if err != nil || set == nil {
		return err
	}
	p, err := set.Place(key.Public().String())
	if err != nil {
		return err
	}
	p.Anew, p.Listen = true, f.Listen
	return writePlace(n.files, p)
}

// isUsed tells whether somebody uses this machine, which was alone. Its data directory is locked.
func (n *Node) isUsed() (used bool, err error) {
	alone := &Node{cfg: n.cfg, deps: n.deps, readySoon: make(chan struct{})}
	alone.cfg.Ensemble = nil
	if alone.id, err = datadir.Read(n.deps.FS, n.cfg.Data); err != nil {
		return false, err
	}
	alone.openSyncer()
	for _, step := range []func() error{alone.openSpool, alone.openEnsemble, alone.unused} {
		if err = step(); err != nil {
			break
		}
	}
	if used = errors.Is(err, errUsed); used {
		err = nil
		n.deps.Observer.Log.Warn("this machine has topics or znodes, and stays alone: `cairn cluster invite` has others join it")
	}
	if err != nil {
		err = fmt.Errorf("see whether somebody uses this machine: %w; a node of a cluster that has a list of addresses needs no secret-file: run `cairn cluster invite` there", err)
	}
	return used, errors.Join(err, alone.Close())
}

// showWaiting opens the HTTP port, where people and tools see what the machine waits for.
func (n *Node) showWaiting(waits func() string) {
	if n.cfg.HTTP == "" {
		return
	}
	trouble := func() string { return "this machine belongs to no cluster yet; it waits for " + waits() }
	show := func(f func() any) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			answerJSON(w, f())
		})
	}
	_, err := n.serveHTTP(n.cfg.HTTP, []console.Section{
		{Path: "/cluster", Title: "what this machine waits for", Handler: show(func() any { return ensemble.Cluster{Trouble: trouble()} })},
		{Path: "/cluster/", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			answerStatus(w, errors.New(trouble()), http.StatusConflict)
		})},
		{Path: "/doctor", Handler: show(func() any {
			return doctor.Report{Findings: []doctor.Finding{{Grade: doctor.Note, Text: trouble()}}}
		})},
		{Path: "/healthz", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { answer(w, nil) })},
		{Path: "/", Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { answer(w, errors.New(trouble())) })}, // readyz and all else
	})
	if err != nil {
		n.deps.Observer.Log.Warn("nobody sees over HTTP what this machine waits for", "address", n.cfg.HTTP, "error", err)
	}
}

// answerStanding is the answer to a machine that waits for a cluster (package lobby).
func (n gate) answerStanding(from net.Addr, standing []byte) []byte {
	host, _, err := net.SplitHostPort(from.String())
	if err == nil {
		standing, err = n.standing(host, standing)
	}
	if err != nil {
		n.deps.Observer.Log.Warn("a machine that waits for a cluster is not answered", "from", from, "error", err)
		return nil
	}
	return standing
}

// standing tells a machine that belongs to no cluster how this one stands, which does.
func (n gate) standing(from string, asked []byte) ([]byte, error) {
	var q formation.Standing
	if err := json.Unmarshal(asked, &q); err != nil {
		return nil, fmt.Errorf("it does not say how it stands: %w", err)
	}
	kept, err := lobby.Read(n.deps.FS, n.cfg.Data)
	if err != nil {
		return nil, err
	}
	own, _ := n.cfg.Ensemble.Servers.Server(int64(n.id.Number))
	return json.Marshal(formation.Standing{
		Kept: kept, Key: n.key.Public().String(), Port: own.PeerPort, Member: true, Serves: n.ensemble.Status().Serving,
		You: net.JoinHostPort(from, strconv.Itoa(q.Port)),
	})
}

// giveSecret writes the secret and the keys into the tree of a cluster that machines have founded
// by themselves. The first node that can does it for all.
func (n gate) giveSecret() {
	if !n.founding.Load() {
		return
	}
	ctx := context.Background() // the ensemble's end ends it
	err := n.recent(ctx)
	if err != nil {
		return // the node has ended
	}
	err = n.repeat(ctx, func() error {
		if _, ok := n.told(); ok {
			return nil
		}
		ops := []jute.Op{
			{Type: znode.OpEnsure, Path: path.Dir(joinSecret)}, {Type: znode.OpEnsure, Path: keysPath},
			{Type: jute.OpCreate2, Path: joinSecret, Data: []byte(n.cfg.Secret.Text()), ACL: openACL},
		}
		for server, key := range n.place.Keys {
			at := path.Join(keysPath, strconv.FormatUint(server, 10))
			ops = append(ops, jute.Op{Type: znode.OpEnsure, Path: at}, jute.Op{Type: jute.OpSetData, Path: at, Data: []byte(key), Version: -1})
		}
		err := n.proposeInternal(ctx, append(ops, jute.Op{Type: jute.OpSetData, Path: keysPath, Data: []byte(onlyKeys), Version: -1})...)
		if errors.Is(err, catalog.ErrNodeExists) {
			err = nil // another node was quicker
		}
		return err
	})
	if err == nil {
		n.founding.Store(false)
		n.place.Founding = false
		err = writePlace(n.files, n.place)
	}
	if err != nil && !errors.Is(err, ensemble.ErrClosed) {
		n.deps.Observer.Log.Warn("the cluster has no secret yet, so that nobody can join: the next start of a node tries again", "error", err)
	}
}
