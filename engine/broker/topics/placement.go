package topics

import (
	"errors"
	"fmt"
	"slices"

	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/seglog"
)

// find remembers the log directory in which a replica was found, if the cluster metadata names no
// directory for that replica. If the replica is in several directories, the copy with the highest
// high watermark wins.
func (o *owner) find(s *catalog.Snapshot, f seglog.Found, dir *seglog.Dir) {
	if !s.Topic(f.Topic).Partition(f.Partition).Directory(o.cfg.BrokerID).Reserved() {
		return
	}
	if other := o.found[f.TopicPartition]; other != nil {
		here, _ := dir.HighWatermark(f.TopicPartition)
		if there, _ := other.HighWatermark(f.TopicPartition); here <= there {
			return
		}
	}
	o.found[f.TopicPartition] = dir
}

// directoryOf chooses the log directory of a replica. In order of preference:
//
//  1. the directory that the cluster metadata names;
//  2. the directory in which the replica was found at startup, or has been placed since;
//  3. the log directory with the most free space, among those that have not failed.
func (o *owner) directoryOf(p *part) (*seglog.Dir, error) {
	if id := p.topic.Partition(p.tp.Partition).Directory(o.cfg.BrokerID); !id.Reserved() {
		p.chosenDir = id
	} else if found := o.found[p.tp]; found != nil {
		p.chosenDir = catalog.UUID(found.ID())
	}
	if !p.chosenDir.Reserved() {
		if d := o.directory(p.chosenDir); d != nil {
			return d, d.Failed()
		}
		return nil, fmt.Errorf("the replica's log directory %s is missing from this node; restore the directory, or wait until the cluster copies the replica from another node, after cairn.rebalance.away.ms", p.chosenDir)
	}
	var best *seglog.Dir
	var free uint64
	for _, d := range o.deps.Dirs {
		if d.Failed() != nil {
			continue
		}
		if u, err := d.Usage(); best == nil || err == nil && u.Free > free {
			best, free = d, u.Free
		}
	}
	if best == nil {
		return nil, errors.New("all log directories of this node have failed")
	}
	p.chosenDir = catalog.UUID(best.ID())
	return best, nil
}

// directory returns the log directory with the given id, or nil if this node does not have it.
func (o *owner) directory(id catalog.UUID) *seglog.Dir {
	i := slices.IndexFunc(o.deps.Dirs, func(d *seglog.Dir) bool { return catalog.UUID(d.ID()) == id })
	if i < 0 {
		return nil
	}
	return o.deps.Dirs[i]
}

// works reports whether this node has the log directory with the given id and it has not failed.
func (o *owner) works(id catalog.UUID) bool {
	d := o.directory(id)
	return d != nil && d.Failed() == nil
}

// leftBehind reports whether the copy of a replica found in dir is obsolete: the replica is
// assigned to another usable log directory, and is in neither the ISR nor the ELR.
func (o *owner) leftBehind(p *catalog.Partition, dir *seglog.Dir) bool {
	id := p.Directory(o.cfg.BrokerID)
	return !id.Reserved() && catalog.UUID(dir.ID()) != id && !p.CountsOn(o.cfg.BrokerID) && o.works(id)
}

// misplaced reports whether the cluster metadata assigns a partition to a different log directory
// than the one this node chose for it.
func (o *owner) misplaced(p *part) bool {
	cp := p.topic.Partition(p.tp.Partition)
	if cp == nil {
		return false
	}
	id := cp.Directory(o.cfg.BrokerID)
	return !id.Reserved() && id != p.chosenDir
}

// moveTo reopens a partition in the log directory that the cluster metadata now names.
//
// The new assignment comes with a new leader epoch. An open replica is closed before it learns that
// epoch, because it must not report records of the old log as replicated in the new epoch. The old
// log is deleted if both directories work and the replica is in neither the ISR nor the ELR. A
// partition that is being opened or closed is moved once that has finished.
func (o *owner) moveTo(p *part) {
	switch p.phase {
	case phaseOffline:
		o.repairs.forget(p)
		p.phase, p.err = phaseQueued, nil
		o.table.set(p.tp.Topic, p.tp.Partition, entry{err: ErrOpening})
		o.queue = append(o.queue, p)
	case phaseOpen:
		was, cp := p.replica.View().Log.Dir(), p.topic.Partition(p.tp.Partition)
		id := cp.Directory(o.cfg.BrokerID)
		o.deps.Observer.Log.Warn("partition was assigned to another log directory and restarts there with an empty log",
			"topic", p.tp.Topic, "partition", p.tp.Partition, "directory", was.Path(), "named", id.String())
		if !o.review(p, movedDirectory) {
			o.closePart(p)
		}
	}
}

// withoutDirectory reports whether the log directory that the cluster metadata names for a
// partition is missing or has failed.
func (o *owner) withoutDirectory(p *part) bool {
	cp := p.topic.Partition(p.tp.Partition)
	return cp != nil && !cp.Directory(o.cfg.BrokerID).Reserved() && !o.works(cp.Directory(o.cfg.BrokerID))
}
