package features

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
)

// release describes what a version registers, and how it treats its own record.
type release struct {
	build    string
	levels   map[string][2]int16
	record   string
	replaces bool // it replaces a record that is not empty
}

var (
	level    = [2]int16{0, 1}
	current  = release{build: "current", levels: catalog.Features()}
	releases = []release{
		{build: "1fd5b15"},
		{build: "3a362fa", levels: map[string][2]int16{catalog.Events: level}, record: "security-policy"},
		{
			build: "4e93a59a", record: "security-policy,share-groups,mqtt,schemas", replaces: true,
			levels: map[string][2]int16{catalog.Events: level, catalog.ShareGroups: level, catalog.MQTT: level, catalog.Schemas: level},
		},
		current, current, current,
	}
)

type modelNode struct {
	release               // what it runs, or last ran
	kept          release // what it returns to after a failed trial
	online, trial bool
	kafka         bool
}

// cluster is a model of the tree and of nodes 0 to 2.
type cluster struct {
	t       *testing.T
	nodes   [3]modelNode
	members map[int32]member
	zxid    int64
}

func newCluster(t *testing.T, withoutKafka int) *cluster {
	c := &cluster{t: t, members: map[int32]member{0: {}, 1: {}, 2: {}}}
	for id := range c.nodes {
		c.nodes[id].kafka = id != withoutKafka
		c.start(int32(id), current, false)
	}
	return c
}

func (c *cluster) store(id int32, data []byte) {
	c.zxid++
	m := c.members[id]
	m.record, m.recordZxid = feature.ParseRecord(data), c.zxid
	c.members[id] = m
}

func (c *cluster) stop(id int32) {
	m := c.members[id]
	m.broker, c.nodes[id].online = nil, false
	c.members[id] = m
}

func (c *cluster) start(id int32, r release, trial bool) {
	c.stop(id)
	n := &c.nodes[id]
	n.release, n.online, n.trial = r, true, trial
	if !trial {
		n.kept = r
	}
	if r.record != "" && (r.replaces || c.members[id].record.Features == 0) {
		c.store(id, []byte(r.record))
	}
	if n.kafka {
		c.zxid++
		m := c.members[id]
		m.broker = &catalog.Broker{ID: id, Epoch: c.zxid, Features: r.levels}
		if trial {
			m.broker.Features = catalog.Features()
			m.broker.Features[catalog.Trial] = [2]int16{}
		}
		c.members[id] = m
	}
	c.settle()
}

func (c *cluster) state(id int32) *state {
	builds := map[int32]string{}
	for other, n := range c.nodes {
		if n.online {
			builds[int32(other)] = n.build
		}
	}
	return &state{self: id, build: current.build, trial: c.nodes[id].trial, members: c.members, builds: [2]map[int32]string{builds, builds}}
}

// trackers returns the online nodes with this release.
func (c *cluster) trackers() (ids []int32) {
	for id, n := range c.nodes {
		if n.online && n.build == current.build {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// settle applies all writes, and fails if the nodes keep overwriting each other.
func (c *cluster) settle() {
	for range 5 {
		before := c.zxid
		for _, id := range c.trackers() {
			for _, w := range c.state(id).writes() {
				c.store(w.node, w.record.Encode())
			}
		}
		if c.zxid == before {
			return
		}
	}
	c.t.Fatalf("the records do not settle: %+v", c.members)
}

// Nodes are stopped, upgraded, downgraded and put on trial at random, while node 0 keeps running. A
// feature must be usable only if every node would still support it after a restart or a rollback, and
// must be usable once all nodes have kept this release.
func TestChecksFollowTheReleases(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(t, r.IntN(4))
		for step := range 20 {
			id := 1 + r.Int32N(2)
			switch r.IntN(4) {
			case 0:
				c.stop(id)
				c.settle()
			case 1:
				c.start(id, current, true)
			default:
				c.start(id, releases[r.IntN(len(releases))], false)
			}
			// A node that is upgraded cannot tell that a node without Kafka has kept watch.
			lasting, exact := feature.All(), c.nodes[0].kafka
			for _, n := range c.nodes {
				lasting &= feature.OfBroker(n.kept.levels)
				exact = exact && n.kept.build == current.build
			}
			for _, observer := range c.trackers() {
				nodes := c.state(observer).nodes()
				for _, f := range []feature.Feature{feature.SecurityPolicy, feature.MQTT} {
					for _, policy := range []feature.OfflinePolicy{feature.AllNodes, feature.KnownNodes} {
						err := nodes.Require(f, policy)
						if (err == nil && !lasting.Has(f)) || (err != nil && exact) {
							t.Fatalf("seed %d, step %d: feature %d on node %d: %v\n%+v", seed, step, f, observer, err, c.nodes)
						}
					}
				}
			}
		}
	}
}

// No node of this release sees the downgrade of the last node.
func TestLastNodeOfADowngradeIsOfflineDuringTheUpgrade(t *testing.T) {
	c := newCluster(t, -1)
	for id := range int32(3) {
		c.start(id, releases[1], false)
	}
	c.stop(2)
	c.start(0, current, false)
	c.start(1, current, false)
	if err := c.state(0).nodes().Require(feature.MQTT, feature.KnownNodes); fmt.Sprint(err) != fmt.Sprint(&feature.Error{Node: 2, Reason: feature.OfflineOlder}) {
		t.Errorf("while node 2 is offline: %v", err)
	}
	c.start(2, current, false)
	c.stop(2)
	if err := c.state(0).nodes().Require(feature.MQTT, feature.AllNodes); err != nil {
		t.Errorf("after its upgrade: %v", err)
	}
}

// After an upgrade, the old registration remains until the new broker has opened its logs.
func TestRegistrationOfThePreviousRunCorrectsNothing(t *testing.T) {
	c := newCluster(t, -1)
	c.start(2, releases[1], false)
	c.store(2, feature.Record{Features: feature.All(), Build: current.build}.Encode())
	if writes := c.state(0).writes(); len(writes) > 0 {
		t.Errorf("%+v", writes)
	}
}

// The tracker pauses after each write, and a downgraded node may stop again within that pause.
func TestACorrectionOutlastsTheRegistration(t *testing.T) {
	c := newCluster(t, -1)
	s, m := c.state(0), c.members[2]
	for _, b := range []*catalog.Broker{{ID: 2, Epoch: c.zxid + 1, Features: releases[1].levels}, nil, nil} {
		m.broker = b
		s.setMembers(map[int32]member{0: c.members[0], 1: c.members[1], 2: m})
	}
	writes := s.writes()
	if len(writes) != 1 || writes[0].record.Features.Has(feature.MQTT) || s.nodes().Supports(feature.MQTT, feature.KnownNodes) {
		t.Errorf("writes %+v, nodes %+v", writes, s.nodes())
	}
}
