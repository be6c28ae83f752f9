package controller

import "cairn/engine/broker/catalog"

// A replica may join the ISR only after the cluster metadata records its log directory (KIP-858).
// Otherwise the loss of its disk could go unnoticed, and it could be recreated empty on another
// disk while it still counts as in sync.
//
// The controller chooses the directory when it assigns the replica. A node that was offline at that
// time chooses the directory itself, and reports it together with its leader epochs (Kafka uses
// AssignReplicasToDirs for this). If the report has no directory for the replica, the controller
// chooses the directory.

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

// knownDirectory returns the log directory of a replica for which the cluster metadata records
// none. That is the directory that the broker reported, or else the broker's only directory. It
// returns zero if the directory is unknown.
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

// placed returns a copy of p in which the replicas on registered brokers have log directories. It
// returns p itself if nothing changes.
//
// If a replica's directory is still unknown after its broker has reported its logs, the function
// chooses a directory and returns recreated=true: any data that the replica has elsewhere no longer
// counts. This never happens to a replica in the ISR or ELR, whose data is needed wherever it is.
func placed(s *catalog.Snapshot, f *facts, t *catalog.Topic, index int32, p *catalog.Partition) (to *catalog.Partition, recreated bool) {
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
