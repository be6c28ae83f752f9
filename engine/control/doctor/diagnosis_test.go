package doctor

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"cairn/engine/base/pressure"
	"cairn/engine/broker/txn"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
)

// wellFacts are those of a node of three of which nothing is to be said.
func wellFacts() *Facts {
	f := &Facts{GoodClock: true, Clock: time.Now(), Credible: true, Listeners: map[string]net.Addr{"kafka": &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092}}}
	f.Cluster = ensemble.Cluster{Server: 1, Leader: 1, Serving: true}
	for id := uint64(1); id <= 3; id++ {
		state := "follower"
		if id == 1 {
			state = "leader"
		}
		f.Cluster.Members = append(f.Cluster.Members, ensemble.ClusterMember{Server: id, State: state, Alive: true, Build: "a", Peer: fmt.Sprintf("n%d:9601", id)})
	}
	f.Machine.Disks = []pressure.Disk{{Path: "/data", Total: 100 << 30, Free: 50 << 30}}
	f.Ensemble = ensemble.Status{TreeBytes: 1, TreeBytesMax: 100}
	f.Catalog = catalogOf(nil, []int32{1, 2, 3})
	return f
}

// catalogOf has the topic t with one partition on the brokers 1 to 3, led by 1, with those in sync.
func catalogOf(overrides map[string]string, isr []int32) *catalog.Snapshot {
	id := catalog.UUID{1}
	changes := []catalog.Change{{Path: catalog.TopicPath("t"), Data: catalog.EncodeTopic(catalog.TopicAssignment{ID: id, Partitions: [][]int32{{1, 2, 3}}})}}
	leader := catalog.NoLeader
	for _, b := range isr {
		changes = append(changes, catalog.Change{Path: catalog.BrokerPath(b), Czxid: int64(b), Data: catalog.EncodeBroker(&catalog.Broker{ID: b})})
		leader = isr[0]
	}
	state := catalog.PartitionState{Leader: leader, LeaderBrokerEpoch: int64(leader), ISR: isr}
	changes = append(changes, catalog.Change{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(state)})
	if overrides != nil {
		changes = append(changes, catalog.Change{Path: catalog.TopicConfigPath("t"), Data: catalog.EncodeConfig(overrides)})
	}
	return catalog.Project(catalog.Empty(catalog.Base{BrokerID: 1, Static: settings.NewStatic(nil, nil)}), catalog.Batch{Zxid: 9, Changes: changes})
}

// replacedDisks is a partition whose eligible leaders, 2 and 3, have come back with other disks.
func replacedDisks() *catalog.Snapshot {
	state := catalog.PartitionState{
		Leader: catalog.NoLeader, ELR: []int32{2, 3}, Directories: map[int32]catalog.UUID{1: {11}, 2: {12}, 3: {13}},
	}
	changes := []catalog.Change{{Path: catalog.StatePath("t", 0), Data: catalog.EncodeState(state)}}
	for b, dir := range map[int32]catalog.UUID{1: {11}, 2: {22}, 3: {23}} {
		data := catalog.EncodeBroker(&catalog.Broker{ID: b, LogDirs: []catalog.LogDir{{ID: dir, Path: "/data"}}})
		changes = append(changes, catalog.Change{Path: catalog.BrokerPath(b), Czxid: 10 + int64(b), Data: data})
	}
	return catalog.Project(catalogOf(nil, nil), catalog.Batch{Zxid: 20, Changes: changes})
}

// The absent node may have the only copy of the data.
func TestANodeThatHasNotJoinedAdvisesNoRemoval(t *testing.T) {
	f := wellFacts()
	f.Cluster.Server, f.Cluster.Leader, f.Cluster.Problem = 1, 0, "waiting for node 3"
	for i := range f.Cluster.Members {
		f.Cluster.Members[i].State, f.Cluster.Members[i].Alive = "waiting", false
	}
	if found := fmt.Sprint(Diagnose(f)); strings.Contains(found, "cluster remove") || !strings.Contains(found, "waiting for node 3") {
		t.Error(found)
	}
}

// Whatever is wrong is said, the worst first.
func TestDiagnosis(t *testing.T) {
	for _, f := range Diagnose(wellFacts()) {
		if f.Grade != Fine {
			t.Errorf("of a healthy node: %+v", f)
		}
	}
	for name, c := range map[string]struct {
		change func(*Facts)
		grade  Grade
		want   string
	}{
		"failed":        {func(f *Facts) { f.Failed = errors.New("no space") }, Bad, "must be restarted: no space"},
		"not ready":     {func(f *Facts) { f.Unready = errors.New("the node is starting") }, Bad, "is not serving clients"},
		"other tree":    {func(f *Facts) { f.Ensemble.Differs = true }, Bad, "memory and its disk"},
		"no snapshot":   {func(f *Facts) { f.Ensemble.Snapshot.Err = errors.New("x") }, Bad, "snapshot"},
		"no quorum":     {func(f *Facts) { f.Cluster.Leader, f.Cluster.Problem = 0, "no quorum: 1 of 3" }, Bad, "cannot accept writes: no quorum"},
		"one dead":      {func(f *Facts) { f.Cluster.Members[2].Alive = false }, Bad, "node 3 at n3:9601 is unreachable"},
		"none to spare": {func(f *Facts) { f.Cluster.Members[2].Alive = false }, Note, "writes stop if one more fails"},
		"two nodes": {func(f *Facts) {
			f.Cluster.Members = f.Cluster.Members[:2]
			f.Cluster.Members[1].State = "observer"
		}, Note, "one of 2 nodes is a voter"},
		"replaced":        {func(f *Facts) { f.Cluster.Members[2].Peer, f.Cluster.Members[2].Alive = "node-3.invalid:9601", false }, Bad, "cairn cluster remove 3"},
		"never there":     {func(f *Facts) { f.Cluster.Members[2].State, f.Cluster.Members[2].Alive = "waiting", false }, Note, "cairn cluster remove 3"},
		"joining":         {func(f *Facts) { f.Cluster.Members[2].State = "joining" }, Note, "node 3 is joining"},
		"slow":            {func(f *Facts) { f.Cluster.Members[2].Behind = 5000 }, Note, "5000 raft log entries behind"},
		"builds":          {func(f *Facts) { f.Cluster.Members[2].Build = "b" }, Note, "different builds of cairn: a, b"},
		"no leader":       {func(f *Facts) { f.Catalog = catalogOf(nil, nil) }, Bad, "1 partition has no leader, so reads and writes fail: t-0"},
		"lost":            {func(f *Facts) { f.Catalog = replacedDisks() }, Bad, "unclean.leader.election.enable=true`: t-0"},
		"refused":         {func(f *Facts) { f.Catalog = catalogOf(nil, []int32{1}) }, Bad, "writes are rejected: t-0"},
		"lacks a replica": {func(f *Facts) { f.Catalog = catalogOf(nil, []int32{1, 2}) }, Note, "fewer in-sync replicas than the replication factor"},
		"clients sent to loopback": {func(f *Facts) {
			data := catalog.EncodeBroker(&catalog.Broker{ID: 2, Endpoints: []catalog.Endpoint{{Listener: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}}})
			change := catalog.Change{Path: catalog.BrokerPath(2), Czxid: 2, Data: data}
			f.Catalog = catalog.Project(f.Catalog, catalog.Batch{Zxid: 10, Changes: []catalog.Change{change}})
		}, Bad, "led by node 2, which advertises only loopback: start the nodes with --lan"},
		"unflushed": {func(f *Facts) {
			f.Catalog = catalogOf(map[string]string{"cairn.durability": "replicated"}, []int32{1, 2, 3})
		}, Note, "a power failure can lose acknowledged records in 1 topic with"},
		"unclean": {func(f *Facts) {
			f.Catalog = catalogOf(map[string]string{"unclean.leader.election.enable": "true"}, []int32{1, 2, 3})
		}, Note, "a leader election can lose acknowledged records"},
		"transactions without end": {func(f *Facts) { f.Late = txn.SomeOf([]string{"t-1"}) }, Bad, "hanging transactions block read_committed consumers in 1 partition: t-1"},
		"an open transaction":      {func(f *Facts) { f.Long = txn.SomeOf([]string{`"a" for 2m0s of at most 15m0s`, "b", "c", "d"}) }, Note, `read_committed consumers are blocked by 4 transactions open for over a minute: "a" for 2m0s of at most 15m0s, b, c and 1 more`},
		"not honoured":             {func(f *Facts) { f.Ignored = []settings.IgnoredSetting{{Name: "ssl.x", Why: "no TLS", Fatal: true}} }, Bad, "ssl.x is not applied: no TLS"},
		"explained":                {func(f *Facts) { f.Ignored = []settings.IgnoredSetting{{Name: "node.id", Why: "--node"}} }, Note, "node.id has no effect: --node"},
		"without effect":           {func(f *Facts) { f.Ignored = []settings.IgnoredSetting{{Name: "a"}, {Name: "b"}} }, Note, "no effect in cairn: a, b"},
		"topic without effect": {func(f *Facts) {
			f.Catalog = catalogOf(map[string]string{"preallocate": "true"}, []int32{1, 2, 3})
		}, Note, "preallocate has no effect, but is set on these topics: t"},
		"min.insync.replicas is capped": {func(f *Facts) {
			f.Catalog = catalogOf(map[string]string{"min.insync.replicas": "4"}, []int32{1, 2, 3})
		}, Note, "1 topic has fewer replicas than min.insync.replicas"},
		"full disk":                  {func(f *Facts) { f.Machine.Disks[0].Free = 1 << 30 }, Bad, "the disk of /data is 99 % full (1024 MiB free)"},
		"no room for the log":        {func(f *Facts) { f.Space.Waits = true }, Bad, "cannot write: free some space"},
		"ballast used":               {func(f *Facts) { f.Space = ensemble.Space{Needed: 1, Held: 8, Lacks: 5} }, Bad, "cannot add data"},
		"short of room":              {func(f *Facts) { f.Space = ensemble.Space{Free: 9, Needed: 10, Held: 8} }, Bad, "limited to 4 KiB each"},
		"tight disk":                 {func(f *Facts) { f.Machine.Disks[0].Free = 15 << 30 }, Note, "85 % full"},
		"low voltage":                {func(f *Facts) { f.Machine.UnderVoltage = true }, Bad, "undervoltage"},
		"slow disk":                  {func(f *Facts) { f.Machine.Disks[0].Flush = 20 * time.Millisecond }, Note, "slow disk"},
		"full tree":                  {func(f *Facts) { f.Ensemble.TreeBytes = 99 }, Bad, "znodes use 99 %"},
		"early clock":                {func(f *Facts) { f.GoodClock, f.Credible, f.Clock = false, false, time.Unix(0, 0) }, Bad, "the clock shows 1970-01-01"},
		"unproven":                   {func(f *Facts) { f.GoodClock = false }, Note, "--clock trusted"},
		"tokens need the clock":      {func(f *Facts) { f.GoodClock, f.NeedsClock = false, []string{"access tokens"} }, Bad, "with access tokens are refused while the clock"},
		"certificate ends":           {func(f *Facts) { f.Certificate = f.Clock.Add(20 * 24 * time.Hour) }, Note, "TLS certificate expires on"},
		"certificate has ended":      {func(f *Facts) { f.Certificate = f.Clock.Add(-time.Hour) }, Bad, "expired on"},
		"only the registry is open":  {func(f *Facts) { f.Listeners["schema-registry"] = &net.TCPAddr{Port: 8081} }, Fine, "require authentication"},
		"open to a LAN with a login": {func(f *Facts) { f.Listeners[KafkaLogin] = &net.TCPAddr{IP: net.IPv6zero, Port: 9093} }, Fine, "open to the network require authentication"},
		"open to a LAN":              {func(f *Facts) { f.Listeners["http"] = &net.TCPAddr{IP: net.IPv6zero, Port: 9600} }, Note, "without authentication, so any client can read and write: http ([::]:9600)"},
	} {
		f := wellFacts()
		c.change(f)
		found := Diagnose(f)
		if !slices.ContainsFunc(found, func(f Finding) bool { return f.Grade == c.grade && strings.Contains(f.Text, c.want) }) {
			t.Errorf("%s: no %s finding with %q in %+v", name, c.grade, c.want, found)
		}
		if !slices.IsSortedFunc(found, func(a, b Finding) int {
			return strings.Index("bad note ok", string(a.Grade)) - strings.Index("bad note ok", string(b.Grade))
		}) {
			t.Errorf("%s: not the worst first: %+v", name, found)
		}
	}
}

// The advice for partitions without a replica discards data, so their cause must be read first.
func TestFailedLogDirectoryPrecedesItsPartitions(t *testing.T) {
	f := wellFacts()
	failed := catalog.EncodeBroker(&catalog.Broker{ID: 2, LogDirs: []catalog.LogDir{{ID: catalog.UUID{12}, Path: "/data", Failed: true}}})
	f.Catalog = catalog.Project(replacedDisks(), catalog.Batch{Zxid: 30, Changes: []catalog.Change{{Path: catalog.BrokerPath(2), Czxid: 12, Data: failed}}})
	found := Diagnose(f)
	if len(found) < 2 || !strings.Contains(found[0].Text, "cannot use its log directory") || !strings.Contains(found[1].Text, "no leader") {
		t.Errorf("findings: %+v", found)
	}
}
