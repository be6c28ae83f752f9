package series

import (
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"math"

	"cairn/engine/storage/backup/archive"
)

const (
	// wholeBytesMax is the size up to which each run stores its own copy of the metadata. Parts would
	// save little, and make the runs depend on each other.
	wholeBytesMax = 16 << 10
	// partsWanted balances two costs: each run lists all parts twice, and a change uploads a whole one.
	partsWanted  = 40
	partBytesMin = 8 << 10
	partBytesMax = 512 << 10
	digestBytes  = 16
	// Small parts, such as the topics' names and the CA, are stored again after renewalRuns, so that a
	// restore finds a substitute for a lost one. Each run spends at most renewalBytes on that.
	renewalRuns  = substitutesMax / 2
	renewalBytes = 4 << 10
	// packOverheadBytes is about what encryption and compression add to a small part.
	packOverheadBytes = 250
)

// putMetadata stores the parts of the metadata that the previous attempt did not have.
func (w *Writer) putMetadata(m *archive.Manifest, tree io.Reader, treeBytes int64) error {
	s, total := w.state, m.EstimateBytes()+treeBytes
	if total <= wholeBytesMax {
		s.Metadata = nil
		return w.putWhole(m, tree)
	}
	// Another size moves the ends of most parts, so it follows the total only in large steps.
	if wanted := int(min(max(total/partsWanted, partBytesMin), partBytesMax)); wanted > 2*s.PartBytes || 2*wanted < s.PartBytes {
		s.PartBytes = wanted
	}
	stored, compressed, spare := map[string]Ref{}, gzip.NewWriter(nil), renewalBytes
	err := archive.Split(m, tree, treeBytes, s.PartBytes, func(section string, part []byte) (err error) {
		sum := sha256.Sum256(part)
		digest := hex.EncodeToString(sum[:digestBytes])
		ref := cmp.Or(stored[digest], s.Metadata[digest])
		if cost := len(part) + packOverheadBytes; ref != "" && s.Next-ref.run() >= renewalRuns && cost <= spare {
			ref, spare = "", spare-cost
		}
		if ref == "" {
			ref, err = w.putPart(compressed, part)
		}
		stored[digest] = ref
		w.manifest.Metadata, w.manifest.Sections = append(w.manifest.Metadata, ref), append(w.manifest.Sections, section)
		return err
	})
	s.Metadata = stored
	return err
}

// putPart stores a part as one pack.
func (w *Writer) putPart(compressed *gzip.Writer, part []byte) (Ref, error) {
	p := packer{recipients: w.cfg.Recipients, bytesMax: math.MaxInt32, put: w.packer.put}
	compressed.Reset(&p)
	if _, err := compressed.Write(part); err != nil {
		return "", err
	}
	if err := compressed.Close(); err != nil {
		return "", err
	}
	if err := p.cut(); err != nil {
		return "", err
	}
	return p.stored[0], nil
}

func (w *Writer) putWhole(m *archive.Manifest, tree io.Reader) (err error) {
	compressed := gzip.NewWriter(&w.packer)
	out := archive.NewWriter(compressed)
	if err := out.Begin(m, tree); err != nil {
		return err
	}
	if err := cmp.Or(out.End(nil), compressed.Close()); err != nil {
		return err
	}
	w.manifest.Metadata, err = w.packer.finish()
	return err
}
