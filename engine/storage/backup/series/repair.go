package series

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/storage/backup/archive"
)

const (
	// substitutesMax is how many earlier runs are searched for lost metadata.
	substitutesMax = 24
	// unnamedPrefix and the topic's ID replace a name that is lost.
	unnamedPrefix = "recovered-"
)

// repair completes a run's metadata with that of the nearest earlier run that has the lost sections,
// and describes the losses. What is intact stays. The numbers are those of all runs, newest first.
func (c *cache) repair(ctx context.Context, d *metadata, m *manifest, onlyTopics bool, numbers []int64) (losses []Loss, _ error) {
	report := func(sections []string, substitute int64) {
		if len(sections) > 0 {
			losses = append(losses, Loss{Series: m.Series, FirstRun: m.Number, LastRun: m.Number, Metadata: sections, Substitute: substitute})
		}
	}
	for _, number := range substitutesOf(m.Number, numbers) {
		if len(d.lost) == 0 {
			break
		}
		other, err := c.repository.manifest(ctx, m.Series, number)
		if isDamage(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		// The offsets of a later run would make consumers skip records.
		from, err := c.readMetadata(ctx, other, onlyTopics || number > m.Number, new(Damage))
		if err != nil {
			return nil, err
		}
		report(d.takeFrom(from, m, number > m.Number), number)
	}
	report(d.lost, 0)
	if d.Header.Time.IsZero() {
		d.Header.Time, d.Header.ClusterID = m.Time, m.ClusterID
	}
	if len(losses) > 0 {
		d.addUnnamedTopics(m)
	}
	if d.tree == nil {
		d.tree, d.Header.Znodes = c.repository.EmptyTree, 0
	}
	return losses, nil
}

// substitutesOf returns the nearest runs before a run, and then the one after it.
func substitutesOf(run int64, numbers []int64) []int64 {
	i := slices.Index(numbers, run)
	if i < 0 {
		return nil
	}
	return slices.Concat(numbers[i+1:min(i+1+substitutesMax, len(numbers))], numbers[max(i-1, 0):i])
}

// takeFrom fills the lost sections that another run has intact, and returns them.
func (d *metadata) takeFrom(from *metadata, m *manifest, onlyTopics bool) (taken []string) {
	if d.lacks(archive.SectionTopics) {
		d.addTopics(from.Topics, m)
	}
	var lost []string
	for _, section := range d.lost {
		filled := !onlyTopics && !from.lacks(section)
		if section == archive.SectionTopics {
			filled = len(d.Topics) >= m.Topics
		}
		if !filled {
			lost = append(lost, section)
			continue
		}
		taken = append(taken, section)
		switch section {
		case archive.SectionTopics:
		case archive.SectionHeader:
			d.Header = from.Header
			d.Header.Time = m.Time
		case archive.SectionOffsets:
			d.Offsets, d.Shares = d.addOffsets(d.Offsets, from.Offsets, from), d.addOffsets(d.Shares, from.Shares, from)
		case archive.SectionZnodes:
			d.tree, d.Header.Znodes = from.tree, from.Header.Znodes
		default:
			d.addState(from.State, section)
		}
	}
	d.lost = lost
	return taken
}

// addTopics adds the topics that the run has and the metadata lacks, with the run's offsets.
func (d *metadata) addTopics(topics []archive.Topic, m *manifest) {
	known := d.positions()
	for _, t := range topics {
		if _, exists := known[string(t.ID)]; exists {
			continue
		}
		t.Partitions = nil
		for h, ok := m.Partitions[KeyOf(t.ID, 0)]; ok; h, ok = m.Partitions[KeyOf(t.ID, len(t.Partitions))] {
			t.Partitions = append(t.Partitions, h.Range)
		}
		if t.Partitions != nil {
			d.Topics = append(d.Topics, t)
		}
	}
}

// addUnnamedTopics keeps the records of the topics that no metadata describes.
func (d *metadata) addUnnamedTopics(m *manifest) {
	var topics []archive.Topic
	for _, key := range slices.Sorted(maps.Keys(m.Partitions)) {
		if id, partition := key.split(); partition == 0 {
			topics = append(topics, archive.Topic{
				Name: fmt.Sprintf("%s%x", unnamedPrefix, id), ID: id, ReplicationFactor: 1, AutoReplication: true,
				Settings: map[string]string{"retention.ms": "-1", "retention.bytes": "-1"},
			})
		}
	}
	named := len(d.Topics)
	d.addTopics(topics, m)
	d.unnamed = len(d.Topics) - named
}

// positions returns the position of each topic by its ID.
func (d *metadata) positions() map[string]int32 {
	positions := map[string]int32{}
	for i, t := range d.Topics {
		positions[string(t.ID)] = int32(i)
	}
	return positions
}

// addOffsets adds the offsets of another run for which the list has none.
func (d *metadata) addOffsets(list, others []archive.GroupOffsets, from *metadata) []archive.GroupOffsets {
	type commit struct {
		group string
		archive.Partition
	}
	have, positions := map[commit]bool{}, d.positions()
	for _, g := range list {
		for _, o := range g.Offsets {
			have[commit{string(g.Group), o.Partition}] = true
		}
	}
	for _, g := range others {
		added := archive.GroupOffsets{Group: g.Group}
		for _, o := range g.Offsets {
			exists := from.Range(o.Partition) != nil
			if exists {
				o.Topic, exists = positions[string(from.Topics[o.Topic].ID)]
			}
			if r := d.Range(o.Partition); exists && r != nil && o.Offset <= r.End && !have[commit{string(g.Group), o.Partition}] {
				added.Offsets = append(added.Offsets, o)
			}
		}
		if added.Offsets != nil {
			list = append(list, added)
		}
	}
	return list
}

// addState adds the znodes of a section that the metadata lacks.
func (d *metadata) addState(others []archive.Znode, section string) {
	have := map[string]bool{}
	for _, z := range d.State {
		have[z.Path] = true
	}
	for _, z := range others {
		if covers(section, archive.SectionOf(z)) && !have[z.Path] {
			d.State = append(d.State, z)
		}
	}
}
