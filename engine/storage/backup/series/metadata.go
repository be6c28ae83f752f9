package series

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"cairn/engine/storage/backup/archive"
)

// allState stands for every section of cairn's own znodes.
const allState = "/cairn"

// metadata is what is intact of a run's metadata.
type metadata struct {
	archive.Manifest
	// tree opens the clients' znodes. It is nil if they are lost, or were not asked for.
	tree func() (io.Reader, error)
	// lost has the sections that are incomplete.
	lost []string
	// unnamed counts the topics whose names are lost.
	unnamed int
}

func noTree() (io.Reader, error) { return strings.NewReader(""), nil }

func noProgress(int64, float64) {}

func (m *manifest) hasParts() bool { return len(m.Sections) > 0 && len(m.Sections) == len(m.Metadata) }

// packsOf returns the packs of a section, or nil if the metadata is not divided into parts.
func (m *manifest) packsOf(section string) (packs []Ref) {
	for i, pack := range m.Metadata {
		if m.hasParts() && m.Sections[i] == section {
			packs = append(packs, pack)
		}
	}
	return packs
}

// lostSections returns the sections of a run's metadata that need one of the damaged packs.
func (m *manifest) lostSections(damaged func(Ref) bool) (lost []string) {
	for i, pack := range m.Metadata {
		switch {
		case !damaged(pack):
		case !m.hasParts():
			return []string{archive.SectionHeader, archive.SectionTopics, archive.SectionOffsets, allState, archive.SectionZnodes}
		case !slices.Contains(lost, m.Sections[i]):
			lost = append(lost, m.Sections[i])
		}
	}
	// Offsets refer to topics by their positions.
	if slices.Contains(lost, archive.SectionTopics) && slices.Contains(m.Sections, archive.SectionOffsets) && !slices.Contains(lost, archive.SectionOffsets) {
		lost = append(lost, archive.SectionOffsets)
	}
	return lost
}

// readMetadata downloads and decodes a run's metadata, or only what describes its topics. It also
// decodes the other parts that have already been downloaded.
func (c *cache) readMetadata(ctx context.Context, m *manifest, onlyTopics bool, damage *Damage) (*metadata, error) {
	var packs []Ref
	for i, pack := range m.Metadata {
		if !onlyTopics || !m.hasParts() || m.Sections[i] == archive.SectionHeader || m.Sections[i] == archive.SectionTopics {
			packs = append(packs, pack)
		}
	}
	if err := c.download(ctx, packs, damage, noProgress); err != nil {
		return nil, err
	}
	d := &metadata{lost: m.lostSections(func(pack Ref) bool { return !c.intact[pack] && slices.Contains(packs, pack) })}
	if onlyTopics {
		d.lost = slices.DeleteFunc(d.lost, func(s string) bool { return s != archive.SectionHeader && s != archive.SectionTopics })
	}
	var err error
	if m.hasParts() {
		err = c.readParts(m, d)
	} else if len(d.lost) == 0 {
		err = c.readWhole(m, d)
	}
	if err != nil {
		return nil, err
	}
	for _, t := range d.Topics {
		for i, r := range t.Partitions {
			if h, ok := m.Partitions[KeyOf(t.ID, i)]; !ok || h.End != r.End {
				return nil, fmt.Errorf("%w: the manifest and the metadata disagree on partition %.300s-%d", archive.ErrDamaged, t.Name, i)
			}
		}
	}
	return d, nil
}

func (c *cache) decompress(packs ...Ref) (io.Reader, error) {
	return gzip.NewReader(&packsReader{cache: c, packs: packs})
}

func (c *cache) readWhole(m *manifest, d *metadata) error {
	open := func() (*archive.Reader, error) {
		plain, err := c.decompress(m.Metadata...)
		if err != nil {
			return nil, err
		}
		return archive.Open(plain, math.MaxInt32)
	}
	in, err := open()
	if err != nil {
		return err
	}
	d.Manifest = *in.Manifest
	d.tree = func() (io.Reader, error) {
		in, err := open()
		if err != nil {
			return nil, err
		}
		return in.Tree(), nil
	}
	return nil
}

func (c *cache) readParts(m *manifest, d *metadata) error {
	var tree []Ref
	for i, pack := range m.Metadata {
		switch section := m.Sections[i]; {
		case section == archive.SectionZnodes:
			tree = append(tree, pack)
		case c.intact[pack]:
			plain, err := c.decompress(pack)
			if err == nil {
				err = archive.ReadPart(section, plain, &d.Manifest)
			}
			if err != nil {
				return err
			}
		}
	}
	if d.lacks(archive.SectionTopics) {
		d.Offsets, d.Shares = nil, nil
	}
	if !slices.ContainsFunc(tree, func(pack Ref) bool { return !c.intact[pack] }) {
		d.tree = func() (io.Reader, error) {
			plain, err := c.decompress(tree...)
			return archive.ReadTree(plain), err
		}
	}
	return nil
}

// offsetsOf returns the committed offsets of a topic, for a manifest that has only that topic.
func (d *metadata) offsetsOf(topic int) (groups []archive.GroupOffsets) {
	for _, g := range d.Offsets {
		kept := archive.GroupOffsets{Group: g.Group}
		for _, o := range g.Offsets {
			if int(o.Topic) == topic {
				o.Topic = 0
				kept.Offsets = append(kept.Offsets, o)
			}
		}
		if kept.Offsets != nil {
			groups = append(groups, kept)
		}
	}
	return groups
}

// lacks reports whether some of a section is lost.
func (d *metadata) lacks(section string) bool {
	return slices.ContainsFunc(d.lost, func(lost string) bool { return covers(lost, section) || covers(section, lost) })
}

func covers(section, other string) bool {
	return section == other || (section == allState && strings.HasPrefix(other, "/"))
}
