package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"cairn/engine/broker/settings"
	"cairn/engine/doctor"
	"cairn/engine/ensemble"
)

func (n *Node) serveDoctor(w http.ResponseWriter, _ *http.Request) {
	answerJSON(w, doctor.Report{Findings: doctor.Diagnose(n.facts())})
}

// doctorTime is how long the leader may take to say who is there; else this node says what it sees
// itself.
const doctorTime = 5 * time.Second

// facts looks at this node and asks for the others.
func (n *Node) facts() *doctor.Facts {
	now := n.deps.Clock.Now()
	f := &doctor.Facts{
		Failed: n.Failed(), Unready: n.unready(), Ensemble: n.ensemble.Status(), Doors: n.Addresses(),
		Clock: now.Wall, Credible: credible(now.Wall), GoodClock: n.keptClock(now),
	}
	scrubs := make(chan []doctor.ScrubStatus, 1) // beside the other requests to unreachable nodes
	go func() { scrubs <- n.scrub.ClusterStatus().Nodes }()
	ctx, cancel := context.WithTimeoutCause(context.Background(), doctorTime, fmt.Errorf("the ensemble did not answer within %v", doctorTime))
	defer cancel()
	var err error
	if f.Cluster, err = n.clusterSeen(ctx); err != nil {
		f.Cluster.Trouble = err.Error()
	}
	for _, door := range []string{"http", "zookeeper"} {
		if at := f.Doors[door]; at != nil && asksLogin(n, door) {
			delete(f.Doors, door)
			f.Doors[KafkaLogin+" "+door] = at // it asks for a login too
		}
	}
	f.Unkept, f.Limits = n.unkept(), limitsOf(n)
	if n.broker != nil {
		f.Catalog, f.ClientState = n.broker.Catalog(), n.broker.ClientState()
		f.Unkept = append(f.Unkept, n.broker.Unkept()...)
		held := n.broker.HeldBack(doctor.LongTransaction)
		f.Late, f.Long = held.Late, held.Long
		f.Certificate, f.NeedsClock = n.broker.CertificateEnds(), n.broker.NeedsClock()
	}
	if n.storedKeys != nil {
		if ends := n.storedKeys.Ends(); f.Certificate.IsZero() || !ends.IsZero() && ends.Before(f.Certificate) {
			f.Certificate = ends
		}
	}
	f.Machine, f.Scrubs = n.machine.now(), <-scrubs
	f.Space, _ = n.ensemble.Space() // what cannot be looked at is said of the disks
	return f
}

// dataPaths are the directories in which this node keeps something.
func (n *Node) dataPaths() []string {
	paths := []string{n.cfg.Data}
	if n.broker != nil {
		paths = append(paths, n.broker.LogDirs()...)
	}
	return paths
}

// clusterSeen waits for clusterNow, and returns the context's cause when that ends first.
func (n *Node) clusterSeen(ctx context.Context) (ensemble.Cluster, error) {
	type answer struct {
		ensemble.Cluster
		err error
	}
	seen := make(chan answer, 1)
	n.clusterNow(func(c ensemble.Cluster, err error) { seen <- answer{c, err} })
	select {
	case a := <-seen:
		return a.Cluster, a.err
	case <-ctx.Done():
		return ensemble.Cluster{}, context.Cause(ctx)
	}
}

// clusterNow is ensemble.Cluster, and of a node that is alone the cluster that it is.
func (n *Node) clusterNow(done func(ensemble.Cluster, error)) {
	n.ensemble.Cluster(func(c ensemble.Cluster, err error) {
		if errors.Is(err, ensemble.ErrAlone) {
			c, err = n.alone(), nil
		}
		if c.Leader == 0 && n.peers != nil && n.peers.link.Shunned() {
			c.Trouble = shunned
		}
		if n.copied.Load() {
			c.Trouble = copyOf
		}
		done(c, err)
	})
}

const shunned = "the other nodes do not take this machine's key: it was removed or evicted. To have it back, " +
	"stop it, give it an empty data directory, and run `cairn join`"

func (n *Node) alone() ensemble.Cluster {
	s := n.ensemble.Status()
	return ensemble.Cluster{
		Server: s.Box, Leader: s.Leader, Serving: s.Serving, Term: s.Term, Zxid: s.Zxid, Rules: s.Rules,
		Members: []ensemble.ClusterMember{{
			Server: s.Box, Role: "participant", State: "leader", Alive: true, RaftID: n.ensemble.RaftID(), Build: n.cfg.Version, Rules: s.Rules,
		}},
	}
}

var errNoLeader = errors.New("most of the nodes that vote are not heard, so that nothing can be written; `cairn cluster status` names them")

// unready says why clients cannot be served here now; nil: they can.
func (n *Node) unready() error {
	s := n.ensemble.Status()
	switch {
	case n.Failed() != nil:
		return n.Failed()
	case n.copied.Load():
		return errors.New(copyOf)
	case !n.ready.Load():
		return errStarting
	case s.Differs:
		return errors.New("the znodes differ from the others', and are fetched anew")
	case !s.Serving: // an election is shorter than what it takes to stop serving
		return errNoLeader
	case n.broker != nil && !n.broker.Registered():
		return errors.New("the cluster has given this broker up for silent, and it registers again")
	}
	return nil
}

// unkept are the settings without effect that are not the broker's.
func (n *Node) unkept() []settings.Unkept { return slices.Concat(n.cfg.Unkept, n.fileUnkept()) }
