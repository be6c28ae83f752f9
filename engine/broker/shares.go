package broker

import (
	"net"

	"cairn/engine/broker/group"
	"cairn/engine/broker/kafkaserver"
	"cairn/engine/broker/share/shareserver"
	"cairn/engine/storage/backup/lineage"
)

// ShareReport lists the records that a share group has not processed in a topic or partition, and
// what keeps the group from making progress there.
type ShareReport = shareserver.Report

// ShareReports returns the reports of this node and of all coordinators, sorted.
func (b *Broker) ShareReports() []ShareReport { return b.shares.Reports() }

func (b *Broker) openShares() error {
	b.shares = shareserver.New(shareserver.Config{ID: b.cfg.ID, Limits: b.cfg.Limits.Group}, shareserver.Deps{
		Clock: b.deps.Clock, Observer: b.deps.Observer, Catalog: b.catalog.Current, Recent: b.deps.Tree.ReadIndex,
		Coordinator: b.coordinators.Groups.Submit, Refused: b.coordinators.Budget.Groups.Refused,
		ListGroups: b.coordinators.Groups.List, Replicas: kafkaserver.LocalReplicas(b.topics),
		CreateTopics: b.router.CreateTopics, Dial: b.dialBroker, AwaitsFuller: b.topics.AwaitsFuller, FirstOffset: b.firstOffset,
	})
	b.catalog.OnChange(b.shares.MetadataChanged)
	b.onClose("share groups", func() error { b.shares.Close(); return nil })
	return nil
}

// firstOffset implements shareserver.Deps.FirstOffset.
func (b *Broker) firstOffset(p group.Partition) int64 {
	data, _ := b.deps.ReadZnode(lineage.Path(p.Topic[:])) // it fails only while the node stops
	return lineage.Decode(p.Topic[:], data).Start(int(p.Number))
}

// startShareChecks follows openServer, through which the checks write dead letters.
func (b *Broker) startShareChecks() error {
	b.coordinators.Groups.OnShareGroups(b.shares.ScheduleCheck)
	return nil
}

// dialBroker opens a Kafka connection with full access to a broker, which may be this one.
func (b *Broker) dialBroker(id int32) (net.Conn, error) {
	switch {
	case id == b.cfg.ID:
		client, server := net.Pipe()
		go b.server.ServeLocal(server)
		return client, nil
	case b.deps.Peers == nil:
		return nil, errStandalone
	}
	return b.deps.Peers.Open(id)
}
