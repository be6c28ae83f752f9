package archive

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"math/bits"
	"slices"
	"strings"
)

// The sections of a backup without records. cairn's own znodes have further ones; see SectionOf.
const (
	SectionHeader  = "header"
	SectionTopics  = "topics"
	SectionOffsets = "offsets"
	SectionZnodes  = "znodes"
)

// partSpread is how much larger or smaller than the average a part may be.
const partSpread = 4

// SectionOf returns the section of one of cairn's own znodes, such as /cairn/secret/users.
func SectionOf(z Znode) string {
	names, count := strings.SplitN(z.Path, "/", 5), 3
	if strings.HasPrefix(z.Path, "/cairn/secret/") || strings.HasPrefix(z.Path, "/cairn/kafka/") {
		count++
	}
	return strings.Join(names[:min(count, len(names))], "/")
}

// EstimateBytes returns about how many bytes the frames of the manifest have.
func (m *Manifest) EstimateBytes() int64 {
	const frame, topic, partition, offset = 40, 200, 30, 50
	n := len(m.Topics)*topic + m.PartitionCount()*partition
	for _, g := range slices.Concat(m.Offsets, m.Shares) {
		n += frame + len(g.Offsets)*offset
	}
	total := int64(n)
	for _, z := range m.State {
		total += int64(frame + len(z.Path) + len(z.Data)/3*4)
	}
	return total
}

// Split writes a backup without records in parts of about partBytes, which emit borrows. A part
// belongs to one section. The content decides where a part ends, so a change alters few parts.
//
// Concatenated, the parts are an ordinary backup. The checksums of frames are cumulative, so a change
// would alter every later part. Therefore each part before the znodes ends with the checksum 0.
func Split(m *Manifest, tree io.Reader, treeBytes int64, partBytes int, emit func(section string, part []byte) error) error {
	s := &splitter{partBytes: partBytes, emit: emit, section: SectionHeader}
	s.part.WriteString(m.magic())
	s.frames.w = &s.part
	s.add(SectionHeader, kindHeader, m.Header, "")
	sections := map[string][]Znode{}
	for _, z := range m.State {
		if z.Volatile {
			s.add(SectionHeader, kindState, z, "")
		} else {
			sections[SectionOf(z)] = append(sections[SectionOf(z)], z)
		}
	}
	for _, t := range m.Topics {
		s.add(SectionTopics, kindTopic, t, t.Name)
	}
	s.addGroups(kindOffsets, m.Offsets)
	s.addGroups(kindShares, m.Shares)
	for _, section := range slices.Sorted(maps.Keys(sections)) {
		for _, z := range sections[section] {
			s.add(section, kindState, z, z.Path)
		}
	}
	s.endPart()
	if s.err != nil {
		return s.err
	}
	return splitTree(tree, treeBytes, partBytes, func(part []byte) error { return emit(SectionZnodes, part) })
}

// splitter collects the frames of a manifest into parts.
type splitter struct {
	partBytes int
	emit      func(string, []byte) error
	err       error // the first error; later calls do nothing

	section string
	part    bytes.Buffer
	frames  frameWriter
	// The newest frame is not written yet, because it gets the padding if it ends the part.
	kind    kind
	payload []byte
}

// add adds a frame. Its name, unless empty, decides whether it ends the part.
func (s *splitter) add(section string, k kind, v any, name string) {
	if section != s.section {
		s.endPart()
	}
	if s.err == nil && s.payload != nil {
		s.err = s.frames.write(s.kind, s.payload)
	}
	if s.err != nil {
		return
	}
	s.section, s.kind = section, k
	s.payload, s.err = json.Marshal(v)
	sum := sha256.Sum256([]byte(name))
	chosen := binary.BigEndian.Uint64(sum[:])%uint64(s.partBytes) < uint64(len(s.payload))
	if name != "" && (chosen || s.part.Len() >= partSpread*s.partBytes) {
		s.endPart()
	}
}

// addGroups sorts the offsets, whose order would otherwise depend on the coordinators.
func (s *splitter) addGroups(k kind, groups []GroupOffsets) {
	byID := func(a, b GroupOffsets) int { return bytes.Compare(a.Group, b.Group) }
	for _, g := range slices.SortedStableFunc(slices.Values(groups), byID) {
		g.Offsets = slices.SortedStableFunc(slices.Values(g.Offsets), func(a, b Offset) int { return a.compare(b.Partition) })
		s.add(SectionOffsets, k, g, "/"+string(g.Group))
	}
}

func (s *splitter) endPart() {
	if s.err != nil || s.payload == nil {
		return
	}
	head := binary.BigEndian.AppendUint32([]byte{byte(s.kind)}, uint32(len(s.payload)+paddingBytes))
	sum := crc32.Update(crc32.Update(s.frames.sum, castagnoli, head), castagnoli, s.payload)
	if s.err = s.frames.write(s.kind, s.payload, paddingAfter(sum)); s.err == nil {
		s.err = s.emit(s.section, s.part.Bytes())
	}
	s.part.Reset()
	s.payload = nil
}

// paddingBytes is the number of bits of a checksum.
const paddingBytes = 32

// paddingAfter returns white space, which JSON ignores, that turns a checksum into 0. A CRC is
// linear: a tab in place of a space flips a fixed set of its bits, and for CRC-32C the 32 sets are
// independent. Gaussian elimination finds the places.
func paddingAfter(sum uint32) []byte {
	type row struct{ flips, tabs uint32 }
	var basis [paddingBytes]row // by the highest bit of flips
	reduce := func(r row) row {
		for r.flips != 0 && basis[bits.Len32(r.flips)-1].flips != 0 {
			b := basis[bits.Len32(r.flips)-1]
			r = row{r.flips ^ b.flips, r.tabs ^ b.tabs}
		}
		return r
	}
	padding := bytes.Repeat([]byte{' '}, paddingBytes)
	blank := crc32.Update(sum, castagnoli, padding)
	for i := range padding {
		padding[i] = '\t'
		r := reduce(row{crc32.Update(sum, castagnoli, padding) ^ blank, 1 << i})
		basis[bits.Len32(r.flips)-1], padding[i] = r, ' '
	}
	tabs := reduce(row{flips: blank}).tabs
	for i := range padding {
		if tabs>>i&1 == 1 {
			padding[i] = '\t'
		}
	}
	return padding
}

// ReadPart adds the content of one part from Split to a manifest, without validating it. The part
// must not be of SectionZnodes. Offsets refer to the topics of all parts of SectionTopics.
func ReadPart(section string, r io.Reader, m *Manifest) error {
	in := bufio.NewReader(r)
	f := &frameReader{r: in, bytesMax: math.MaxInt32}
	if section == SectionHeader {
		if err := f.read(make([]byte, len(Magic))); err != nil {
			return err
		}
	}
	for f.position <= f.bytesMax {
		if _, err := in.Peek(1); err == io.EOF {
			return nil
		}
		err := f.next()
		switch {
		case err != nil:
		case f.kind == kindHeader:
			err = f.decode(&m.Header)
		default:
			err = f.decodeItem(m)
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: a part has more than %d bytes", ErrTooLarge, f.bytesMax)
}

// ReadTree returns the clients' znodes, given the concatenated parts of SectionZnodes.
func ReadTree(r io.Reader) io.Reader {
	return treeReader{&Reader{frames: frameReader{r: r, bytesMax: FrameBytesMax}}}
}
