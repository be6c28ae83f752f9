package health

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"cairn/engine/control/restart"
	"cairn/engine/kafka/catalog"
)

// peerTimeout is how long Conditions waits for the other nodes.
const peerTimeout = 2 * time.Second

// Condition is a node's summary of its own state. The response to GET /cluster/nodes has one for
// each node that responded.
type Condition struct {
	Server uint64 `json:"server"`
	// Clock is the node's wall time.
	Clock time.Time `json:"clock"`
	// KeptClock means that the clock is synchronised or trusted by the operator.
	KeptClock bool `json:"clock_kept"`
	// AheadMs is how many milliseconds the described node's clock is ahead of the clock of the node
	// that served the HTTP request.
	AheadMs int64 `json:"clock_ahead_ms"`
	// DiskUsed is the usage of the node's fullest disk, in percent.
	DiskUsed int `json:"disk_used_percent"`
	// Partitions is the number of replicas on the node, and Leads is how many of them are leaders.
	Partitions int `json:"partitions"`
	Leads      int `json:"leads"`
	// Kafka and ZooKeeper are the addresses of the node's client listeners, or empty if there are
	// none. If the node has several Kafka listeners, one on the network is preferred, and then one
	// without authentication.
	Kafka     string `json:"kafka,omitempty"`
	ZooKeeper string `json:"zookeeper,omitempty"`
	// HTTP is the address of the HTTP listener.
	HTTP string `json:"http,omitempty"`
	// Needed names a partition that would have too few in-sync replicas without this node, if any.
	Needed string `json:"needed,omitempty"`
	// LogDirFailed means that a log directory is offline until the node restarts.
	LogDirFailed bool `json:"log_dir_failed,omitempty"`
}

// conditionRequest asks another node for its Condition.
type conditionRequest struct {
	Condition bool `json:"condition"`
}

// Condition returns this node's summary.
func (r *Reporter) Condition() Condition {
	d, id := &r.deps, r.cfg.NodeID
	c := Condition{Server: uint64(id), Clock: d.SystemTime(), KeptClock: d.ClockSynchronised()}
	for _, disk := range d.Host.Sample().Disks {
		if disk.Total > 0 {
			c.DiskUsed = max(c.DiskUsed, int(100*(disk.Total-min(disk.Free, disk.Total))/disk.Total))
		}
	}
	if d.Broker != nil {
		c.Partitions, c.Leads = countReplicas(d.Broker.Catalog(), id)
		c.Needed = restart.Needed(d.Broker.Catalog(), id)
		c.LogDirFailed = d.Broker.LogDirFailed()
	}
	listeners := d.Addresses()
	address := func(name string) string {
		if at := listeners[name]; at != nil {
			return at.String()
		}
		return ""
	}
	c.Kafka, c.ZooKeeper, c.HTTP = kafkaAddress(listeners), address("zookeeper"), address("http")
	return c
}

// Conditions returns this node's summary, followed by that of each online node that responds in
// time.
func (r *Reporter) Conditions(ctx context.Context) []Condition {
	d, own := &r.deps, r.Condition()
	all := []Condition{own}
	if d.Request == nil {
		return all
	}
	request, err := json.Marshal(conditionRequest{true})
	if err != nil {
		return all
	}
	status, _ := d.Cluster.AwaitStatus(ctx) // after an error there are no members to query
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	responses := make(chan Condition, len(status.Members))
	var pending sync.WaitGroup
	for _, m := range status.Members {
		if m.Server == own.Server || !m.Alive {
			continue
		}
		pending.Go(func() {
			began, sent := d.Clock.Now(), d.SystemTime()
			b, err := d.Request(m.Server, request)
			var c Condition
			if err != nil || json.Unmarshal(b, &c) != nil || c.Server != m.Server {
				return
			}
			roundTrip := d.Clock.Now().Mono - began.Mono
			c.AheadMs = c.Clock.Sub(sent.Add(roundTrip / 2)).Milliseconds()
			responses <- c
		})
	}
	go func() { pending.Wait(); close(responses) }()
	for {
		select {
		case c, more := <-responses:
			if !more {
				return all
			}
			all = append(all, c)
		case <-ctx.Done():
			return all
		}
	}
}

// HandlePeerRequest responds to the request that Conditions sends from another node. It returns nil
// for any other request.
func (r *Reporter) HandlePeerRequest(request []byte) []byte {
	var q conditionRequest
	if json.Unmarshal(request, &q) != nil || !q.Condition {
		return nil
	}
	b, err := json.Marshal(r.Condition())
	if err != nil {
		return nil
	}
	return b
}

// kafkaAddress returns the address of the Kafka listener to show for a node, or "" if it has none.
func kafkaAddress(listeners map[string]net.Addr) (address string) {
	for _, name := range slices.Sorted(maps.Keys(listeners)) { // "kafka" sorts before doctor.KafkaLogin
		if at := listeners[name]; at != nil && strings.HasPrefix(name, "kafka") {
			if t, ok := at.(*net.TCPAddr); ok && !t.IP.IsLoopback() {
				return at.String()
			}
			address = cmp.Or(address, at.String())
		}
	}
	return address
}

func countReplicas(s *catalog.Snapshot, broker int32) (replicas, leaders int) {
	for t := range s.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, broker) {
				replicas++
			}
			if p.Leader == broker {
				leaders++
			}
		}
	}
	return replicas, leaders
}
