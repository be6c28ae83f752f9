package doctor

import (
	"fmt"
	"slices"

	"cairn/engine/base/plural"
	"cairn/engine/ensemble"
	"cairn/engine/kafka/catalog"
)

const (
	// No voter runs a Kafka broker, so the cluster has no controller. Grade: bad.
	codeControllerMissing Code = "controller-missing"
	// Passed: this node is a witness, which votes but stores no partitions. Grade: ok.
	codeNodeWitness Code = "node-witness"
	// Partitions accept records with a single in-sync replica, so the new records have one copy.
	// Grade: bad.
	codePartitionsSingleCopy Code = "partitions-single-copy"
	// Topics have an explicit replication factor of 1 in a cluster with several data nodes, as after its
	// growth from one node. Grade: note.
	codeTopicsUnreplicated Code = "topics-unreplicated"
	// Topics have fewer replicas than `min.insync.replicas`. As in Kafka, writes with `acks=all` then
	// need only the replicas that exist. Grade: note.
	codeMinISRCapped Code = "min-isr-capped"
	// Partitions have replicas on a node that was removed or has become a witness, and no other
	// node can take them. It is bad after an hour. Grade: note or bad.
	codeReplicasWithoutNode Code = "replicas-without-node"
	// The cluster has a witness, but fewer than two nodes that store partitions. Grade: note.
	codeWitnessLacksDataNodes Code = "witness-lacks-data-nodes"
)

// witnesses reports how the nodes without a broker affect the cluster.
func (d *diagnosis) witnesses(f *Facts) {
	if f.Witness {
		d.addf(Fine, codeNodeWitness, about(d.node), "this node is a witness: it votes, but opens no Kafka listener, stores no partitions and runs no connectors")
	}
	c := f.Cluster
	data := dataNodes(c)
	if f.Witness && len(c.Members) < 2 {
		data = nil // a standalone node records no role
	}
	witnessed := f.Witness || slices.ContainsFunc(c.Members, func(m ensemble.ClusterMember) bool { return m.Witness })
	if witnessed && len(data) < 2 {
		d.addf(Note, codeWitnessLacksDataNodes, wholeCluster,
			"the cluster has a witness, but %s that can store partitions: records survive a failure only with two such nodes", plural.Count(len(data), "node"))
	}
	if f.Catalog == nil || c.Leader == 0 || f.stalled() {
		return
	}
	d.controller(c, f.Catalog)
	d.singleCopies(data, witnessed, f.Catalog)
	d.unreplicated(len(data), f.Catalog)
	d.cappedMinISR(f.Catalog)
	d.replicasWithoutNode(c, f.Catalog)
}

// dataNodes returns the members that are neither witnesses nor removed.
func dataNodes(c ensemble.Cluster) (nodes []int32) {
	for _, m := range c.Members {
		if !m.Witness && m.State != "leaving" {
			nodes = append(nodes, int32(m.Server))
		}
	}
	return nodes
}

// controller reports brokers that only run on observers. The controller runs on the raft leader.
func (d *diagnosis) controller(c ensemble.Cluster, s *catalog.Snapshot) {
	observer := uint64(0)
	for _, m := range c.Members {
		switch {
		case s.Broker(int32(m.Server)) == nil:
		case m.Role != "observer":
			return
		case observer == 0:
			observer = m.Server
		}
	}
	if observer != 0 {
		d.addf(Bad, codeControllerMissing, wholeCluster,
			"no online voter runs a Kafka broker, so no controller creates topics or elects partition leaders: start such a voter, or run `cairn cluster promote %d`", observer)
	}
}

// singleCopies reports the partitions that acknowledge records with one replica, although they should
// have more. With a witness, a topic can be created while only one data node is online. Its
// partitions count until their second replica has been added and is in sync.
func (d *diagnosis) singleCopies(data []int32, witnessed bool, s *catalog.Snapshot) {
	var names []string
	var holders, lacking []uint64
	for t := range s.Topics() {
		for i, p := range t.Partitions {
			leader := s.LeaderOf(p)
			alone := !slices.ContainsFunc(p.ISR, func(id int32) bool { return id != leader && s.ReplicaOnline(p, id) })
			if t.Deleting || leader == catalog.NoLeader || !alone || t.Settings.EffectiveMinISR(p.Factor()) > 1 {
				continue
			}
			wanted := p.Original()
			if witnessed && t.AutoReplication && len(wanted) == 1 {
				wanted = data
			}
			others := slices.DeleteFunc(slices.Clone(wanted), func(id int32) bool { return id == leader || !slices.Contains(data, id) })
			if len(others) > 0 {
				names = append(names, fmt.Sprintf("%s-%d", t.Name, i))
				holders, lacking = addNodes(holders, leader), addNodes(lacking, others...)
			}
		}
	}
	if len(names) > 0 {
		d.addf(Bad, codePartitionsSingleCopy, wholeCluster,
			"new records of %s have only one copy, on %s, until the replicas on %s have caught up; if that copy's node fails first, the partitions wait for it: %s",
			plural.Count(len(names), "partition"), nodeList(holders), nodeList(lacking), abbreviate(names))
	}
}

// cappedMinISR reports the topics whose records have fewer copies than their settings ask for.
func (d *diagnosis) cappedMinISR(s *catalog.Snapshot) {
	var names []string
	for t := range s.Topics() {
		if !t.Deleting && slices.ContainsFunc(t.Partitions, func(p *catalog.Partition) bool { return t.Settings.MinInSyncReplicas(p.Factor()) > p.Factor() }) {
			names = append(names, t.Name)
		}
	}
	if len(names) > 0 {
		d.addf(Note, codeMinISRCapped, wholeCluster,
			"%s %s fewer replicas than min.insync.replicas, so records are acknowledged with fewer copies than that: %s. Add replicas with `cairn topic alter TOPIC --replicas N`, or lower the setting",
			plural.Count(len(names), "topic"), plural.Choose(len(names), "has", "have"), abbreviate(names))
	}
}

// unreplicated reports the topics that do not share the cluster's tolerance of failures.
func (d *diagnosis) unreplicated(dataNodes int, s *catalog.Snapshot) {
	var names []string
	for t := range s.Topics() {
		if !t.Deleting && !t.AutoReplication && slices.ContainsFunc(t.Partitions, func(p *catalog.Partition) bool { return len(p.Replicas) == 1 }) {
			names = append(names, t.Name)
		}
	}
	if len(names) > 0 && dataNodes > 1 && s.BrokerCount() > 1 {
		d.addf(Note, codeTopicsUnreplicated, wholeCluster,
			"%s %s only one replica, so the loss of one node loses records: %s. Run `cairn topic alter TOPIC --replicas %d`",
			plural.Count(len(names), "topic"), plural.Choose(len(names), "has", "have"), abbreviate(names), min(s.BrokerCount(), 3))
	}
}

// replicasWithoutNode reports the replicas that the controller can neither replace nor drop, because
// their topic has an explicit replication factor and too few nodes remain.
func (d *diagnosis) replicasWithoutNode(c ensemble.Cluster, s *catalog.Snapshot) {
	data := dataNodes(c)
	if len(c.Members) == 0 || len(data) == 0 {
		return
	}
	var names []string
	var gone []uint64
	for t := range s.Topics() {
		if t.Deleting || t.AutoReplication {
			continue
		}
		for _, p := range t.Partitions {
			without := slices.DeleteFunc(slices.Clone(p.Target()), func(id int32) bool { return slices.Contains(data, id) || s.Broker(id) != nil })
			if len(without) > 0 && len(p.Target()) > len(data) {
				names, gone = append(names, t.Name), addNodes(gone, without...)
			}
		}
	}
	if names = slices.Compact(names); len(names) > 0 {
		d.addf(Note, codeReplicasWithoutNode, wholeCluster,
			"replicas of %s are assigned to %s, now removed or without Kafka: add nodes, or run `cairn topic alter %s --replicas %d`, and likewise for each of: %s",
			plural.Count(len(names), "topic"), nodeList(gone), names[0], len(data), abbreviate(names))
	}
}

// addNodes adds IDs to a sorted set.
func addNodes(set []uint64, ids ...int32) []uint64 {
	for _, id := range ids {
		if i, found := slices.BinarySearch(set, uint64(id)); !found {
			set = slices.Insert(set, i, uint64(id))
		}
	}
	return set
}
