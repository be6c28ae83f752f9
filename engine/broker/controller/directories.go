package controller

import "cairn/engine/kafka/catalog"

// A replica may join the ISR only after the cluster metadata records its log directory (KIP-858).
// Otherwise the loss of its disk could go unnoticed, and the replica could be recreated empty on
// another disk while it still counts as in sync.
//
// The controller chooses the directory when it assigns the replica. A node that was offline at that
// time chooses the directory itself. The node names that directory when, after it has registered,
// the controller asks it for the leader epochs of its logs (Kafka uses AssignReplicasToDirs
// instead). If the node names no directory for the replica, the controller chooses one.

// chooseDirectory picks an online log directory for a replica, spreading a broker's replicas over
// its directories.
func chooseDirectory(b *catalog.Broker, topic catalog.UUID, partition int32) catalog.UUID {
	var online []catalog.UUID
	for _, d := range b.LogDirs {
		if !d.Failed {
			online = append(online, d.ID)
		}
	}
	if len(online) == 0 {
		return catalog.ZeroUUID
	}
	return online[(int(topic[0])+int(partition))%len(online)]
}

// knownDirectory finds out the log directory of a replica whose directory is not recorded in the
// cluster metadata. It returns the directory that the broker reported or, if the broker has only
// one directory, that directory. Otherwise it returns zero.
func knownDirectory(f *facts, b *catalog.Broker, topic catalog.UUID, partition int32) catalog.UUID {
	switch {
	case b == nil:
		return catalog.ZeroUUID
	case f.epochs.known(b) && !f.epochs.directory(b.ID, topic, partition).IsZero():
		return f.epochs.directory(b.ID, topic, partition)
	case len(b.LogDirs) == 1:
		return b.LogDirs[0].ID
	}
	return catalog.ZeroUUID
}

// withDirectories returns a copy of partition p with the missing log directories filled in, for the
// replicas on registered brokers. It returns p itself if nothing changes.
//
// If a broker has reported its logs and the directory of its replica is still unknown, placed
// chooses a directory and returns recreated=true. The replica then starts empty in that directory,
// and any data that it has in another directory is abandoned. This is never done to a replica in
// the ISR or ELR, whose data is needed wherever it is.
func withDirectories(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition) (to *catalog.Partition, recreated bool) {
	to = p
	for i, r := range p.Replicas {
		b := s.Broker(r)
		if b == nil || !p.Directory(r).Reserved() {
			continue
		}
		directory := knownDirectory(f, b, t.ID, index)
		chosen := directory.IsZero() && f.epochs.known(b) && !p.CountsOn(r)
		if chosen {
			directory = chooseDirectory(b, t.ID, index)
		}
		if directory.IsZero() {
			continue
		}
		if to == p {
			to = p.With(p.Replicas, p.Adding, p.Removing)
		}
		to.Directories[i] = directory
		recreated = recreated || chosen
	}
	return to, recreated
}
