package node

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"cairn/engine/broker/catalog"
	"cairn/engine/link"
)

// Condition is how one node is, by its own word. The answer to GET /cluster/nodes has one for each
// that answers.
type Condition struct {
	Server uint64 `json:"server"`
	// Clock is the node's wall time, and KeptClock whether something keeps it right. AheadMs is how
	// far it is ahead of the node that was asked first.
	Clock     time.Time `json:"clock"`
	KeptClock bool      `json:"clock_kept"`
	AheadMs   int64     `json:"clock_ahead_ms"`
	// DiskUsed is how full the node's fullest disk is, in percent.
	DiskUsed int `json:"disk_used_percent"`
	// Partitions have a replica on the node, and it leads Leads of them.
	Partitions int `json:"partitions"`
	Leads      int `json:"leads"`
	// Kafka and ZooKeeper are where clients are listened for, without a login if there is such a
	// port; empty: nowhere.
	Kafka     string `json:"kafka,omitempty"`
	ZooKeeper string `json:"zookeeper,omitempty"`
	// HTTP is where the node's HTTP port is.
	HTTP string `json:"http,omitempty"`
	// Needed is a partition that would have too few replicas in sync without the node; "": there is
	// none.
	Needed string `json:"needed,omitempty"`
	// LogDirFailed says that a log directory is offline until the node restarts.
	LogDirFailed bool `json:"log_dir_failed,omitempty"`
}

// conditionAsked is the question to another node. Older builds answer nothing.
type conditionAsked struct {
	Condition bool `json:"condition"`
}

// conditionWait is how long the others may take to answer.
const conditionWait = 2 * time.Second

// condition is this node's own.
func (n *Node) condition() Condition {
	now := n.deps.Clock.Now()
	c := Condition{Server: uint64(n.id.Number), Clock: now.Wall, KeptClock: n.keptClock(now)}
	for _, d := range n.machine.now().Disks {
		if d.Total > 0 {
			c.DiskUsed = max(c.DiskUsed, int(100*(d.Total-min(d.Free, d.Total))/d.Total))
		}
	}
	if n.broker != nil {
		c.Partitions, c.Leads = replicasOn(n.broker.Catalog(), n.id.Number)
		c.Needed = n.broker.Catalog().Needed(n.id.Number)
		c.LogDirFailed = n.broker.LogDirFailed()
	}
	text := func(at net.Addr) string {
		if at == nil {
			return ""
		}
		return at.String()
	}
	doors := n.Addresses()
	c.Kafka, c.ZooKeeper = cmp.Or(text(doors["kafka"]), text(doors[KafkaLogin])), text(doors["zookeeper"])
	c.HTTP = text(doors["http"])
	return c
}

func replicasOn(s *catalog.Snapshot, broker int32) (replicas, leads int) {
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, broker) {
				replicas++
			}
			if p.Leader == broker {
				leads++
			}
		}
	}
	return replicas, leads
}

// answerCondition answers another node that asks for it; nil: it asks for something else.
func (n *Node) answerCondition(question []byte) []byte {
	var q conditionAsked
	if json.Unmarshal(question, &q) != nil || !q.Condition || !n.ready.Load() {
		return nil
	}
	b, err := json.Marshal(n.condition())
	if err != nil {
		return nil
	}
	return b
}

// conditions asks every node.
func (n *Node) conditions(ctx context.Context) []Condition {
	own := n.condition()
	all := []Condition{own}
	if n.peers == nil {
		return all
	}
	question, err := json.Marshal(conditionAsked{true})
	if err != nil {
		return all
	}
	cluster, _ := n.clusterSeen(ctx) // nobody is asked of whom nothing is known
	ctx, cancel := context.WithTimeout(ctx, conditionWait)
	defer cancel()
	answers := make(chan Condition, len(cluster.Members))
	var asked sync.WaitGroup
	for _, m := range cluster.Members {
		if m.Server == own.Server || !m.Alive {
			continue
		}
		asked.Go(func() {
			began := n.deps.Clock.Now()
			b, err := n.peers.link.Ask(link.Raft, m.Server, question)
			var c Condition
			if err != nil || json.Unmarshal(b, &c) != nil || c.Server != m.Server {
				return
			}
			took := n.deps.Clock.Now().Mono - began.Mono
			c.AheadMs = c.Clock.Sub(began.Wall.Add(took / 2)).Milliseconds()
			answers <- c
		})
	}
	go func() { asked.Wait(); close(answers) }()
	for {
		select {
		case c, more := <-answers:
			if !more {
				return all
			}
			all = append(all, c)
		case <-ctx.Done():
			return all
		}
	}
}

func (n *Node) serveNodes(w http.ResponseWriter, r *http.Request) {
	answerJSON(w, n.conditions(r.Context()))
}
