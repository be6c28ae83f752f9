package auditcheck

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/transparency-dev/merkle/rfc6962"
	"github.com/transparency-dev/merkle/testonly"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cairn/engine/kafka/batch"
)

// memory is a Log.
type memory struct {
	start, end int64
	records    []Record
}

func (m memory) Bounds(context.Context) (int64, int64, error) { return m.start, m.end, nil }

func (m memory) Read(_ context.Context, from, to int64, visit func(*Record) error) error {
	for _, r := range m.records {
		if r.Headers = slices.Clone(r.Headers); r.Offset >= from && r.Offset < to {
			if err := visit(&r); err != nil {
				return err
			}
		}
	}
	return nil
}

// site signs a log of 20 records, with the tree of transparency-dev/merkle.
type site struct {
	memory
	tree   *testonly.Tree
	signer note.Signer
	key    Key
}

func newSite(seed byte) *site {
	private, public, _ := note.GenerateKey(rand.NewChaCha8([32]byte{seed}), "cairn-audit")
	s := &site{memory: memory{end: 20}, tree: testonly.New(rfc6962.DefaultHasher)}
	s.signer, _ = note.NewSigner(private)
	s.key, _ = ParseKey(public)
	for i := range s.end {
		r := Record{Offset: i, Timestamp: 100 + i, Value: fmt.Append(nil, i), Headers: []batch.HeaderField{{Key: "h"}}}
		s.records = append(s.records, r)
		s.tree.AppendData(r.appendLeaf(nil))
	}
	return s
}

func (s *site) sign(size, start, trimmed int) string {
	signed, _ := note.Sign(&note.Note{Text: fmt.Sprintf("cairn/t/0/id/x\n%d\n%s\noffset %[1]d\nstart %[3]d %[3]d\ntrimmed %d\n",
		size, tlog.Hash(s.tree.HashAt(uint64(size))), start, trimmed)}, s.signer)
	return string(signed)
}

func (s *site) checkpoint(size, start, trimmed int) *Checkpoint {
	c, _ := s.key.Open(s.sign(size, start, trimmed))
	return c
}

func (s *site) leaves() (all []Subtree) {
	for i := range s.tree.Size() {
		all = append(all, Subtree{0, int64(i), tlog.Hash(s.tree.LeafHash(i))})
	}
	return all
}

func TestEveryChangeIsAMismatch(t *testing.T) {
	for name, change := range map[string]func(m *memory){
		"value":         func(m *memory) { m.records[5].Value = []byte("x") },
		"null to empty": func(m *memory) { m.records[5].Key = []byte{} },
		"timestamp":     func(m *memory) { m.records[5].Timestamp++ },
		"header":        func(m *memory) { m.records[5].Headers[0].Value = []byte{} },
		"removed":       func(m *memory) { m.records = slices.Delete(m.records, 5, 6) },
		"last removed":  func(m *memory) { m.records = m.records[:19] },
		"end lost":      func(m *memory) { m.records, m.end = m.records[:9], 9 },
		"start lost":    func(m *memory) { m.start = 1 },
		"swapped":       func(m *memory) { m.records[5].Value, m.records[6].Value = m.records[6].Value, m.records[5].Value },
	} {
		s := newSite(0)
		verify := func() (Result, error) {
			return Original(t.Context(), s, s.checkpoint(20, 0, 0), s.leaves(), []*Checkpoint{s.checkpoint(10, 0, 0)}, false)
		}
		if r, err := verify(); err != nil || r != (Result{Records: 20, To: 20, Checkpoints: 1}) {
			t.Fatalf("%+v, %v", r, err)
		}
		change(&s.memory)
		if _, err := verify(); !IsFailure(err) || name == "value" && !strings.HasSuffix(err.Error(), "at offset 5") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestARewriteThatIsSignedAgainFailsOnlyAgainstAKeptCheckpoint(t *testing.T) {
	s := newSite(0)
	kept := s.checkpoint(10, 0, 0)
	s.records[5].Value, s.tree = []byte("x"), testonly.New(rfc6962.DefaultHasher)
	for _, r := range s.records {
		s.tree.AppendData(r.appendLeaf(nil))
	}
	for _, start := range []int{0, 7} { // the changed record may be gone
		if _, err := Original(t.Context(), s, s.checkpoint(20, start, 0), s.leaves(), nil, false); err != nil {
			t.Error(err)
		}
		if _, err := Original(t.Context(), s, s.checkpoint(20, start, 0), s.leaves(), []*Checkpoint{kept}, false); !IsFailure(err) {
			t.Error(err)
		}
	}
}

// A cluster can change its first records, keep their old hashes, and move the start of the trail past them.
func TestRecordsBeforeTheStartOfTheTrailDoNotCountAsVerified(t *testing.T) {
	s := newSite(0)
	kept := []*Checkpoint{s.checkpoint(10, 0, 0)}
	r, err := Original(t.Context(), s, s.checkpoint(20, 0, 0), s.leaves(), kept, false)
	if err != nil || r.Complete(kept) != nil || r.Complete(nil) == nil {
		t.Errorf("unchanged: %+v, %v", r, err)
	}
	s.records[5].Value = []byte("x")
	r, err = Original(t.Context(), s, s.checkpoint(20, 6, 0), s.leaves(), kept, false)
	if err != nil || r.Earlier != 6 || !IsFailure(r.Complete(append(kept, s.checkpoint(20, 6, 0)))) {
		t.Errorf("a start within the checkpoint: %+v, %v", r, err)
	}
	if r, err := Original(t.Context(), s, s.checkpoint(20, 10, 0), s.leaves(), kept, false); err == nil {
		t.Errorf("a start at the checkpoint's end: %+v", r)
	}
	empty := []*Checkpoint{s.checkpoint(10, 10, 0)}
	if r, err := Original(t.Context(), s, s.checkpoint(20, 10, 0), s.leaves(), empty, false); err != nil || r.Checkpoints != 1 {
		t.Errorf("a checkpoint that retained no records: %+v, %v", r, err)
	}
}

func TestDeletedRecords(t *testing.T) {
	s := newSite(0)
	s.start = 7
	old, kept := s.checkpoint(5, 0, 0), s.checkpoint(10, 0, 0)
	verify := func(trimmed int, allow bool, kept ...*Checkpoint) (Result, error) {
		return Original(t.Context(), s, s.checkpoint(20, 7, trimmed), s.leaves(), kept, allow)
	}
	if r, err := verify(0, false, old, kept); err != nil || r != (Result{Records: 13, From: 7, To: 20, Checkpoints: 1, Expired: 1}) {
		t.Errorf("retention: %+v, %v", r, err)
	}
	if _, err := verify(0, false, old); err == nil || IsFailure(err) {
		t.Errorf("only an expired checkpoint: %v", err)
	}
	if _, err := verify(7, false, kept); !IsFailure(err) {
		t.Errorf("trimmed: %v", err)
	}
	if _, err := verify(7, true, kept); err != nil {
		t.Errorf("trimmed and allowed: %v", err)
	}
}

func TestACopy(t *testing.T) {
	s := newSite(0)
	copied := memory{end: 23}
	for _, r := range s.records {
		r.Offset, r.Headers = r.Offset+3, append(slices.Clone(r.Headers), batch.HeaderField{Key: "cairn.path", Value: []byte("t id")})
		if r.Offset == 15 {
			r.Timestamp, r.Headers = 9999, append(r.Headers, batch.HeaderField{Key: "cairn.timestamp", Value: fmt.Append(nil, r.Timestamp)})
		}
		copied.records = append(copied.records, r)
	}
	kept := []*Checkpoint{s.checkpoint(20, 4, 0), s.checkpoint(8, 0, 0)}
	if r, err := Copy(t.Context(), copied, -3, kept); err != nil || r.Records != 20 {
		t.Errorf("%+v, %v", r, err)
	}
	if _, err := Copy(t.Context(), copied, 0, kept); !IsFailure(err) {
		t.Errorf("without the shift: %v", err)
	}
	copied.start = 5
	kept[1].SetFrontier(kept[0].Root.String())
	if _, err := Copy(t.Context(), copied, -3, kept); err == nil || IsFailure(err) {
		t.Errorf("after the copy's retention, with wrong hashes: %v", err)
	}
	kept[1].SetFrontier(kept[1].Root.String())
	if r, err := Copy(t.Context(), copied, -3, kept); err != nil || r.From != 8 || r.Records != 12 {
		t.Errorf("after the copy's retention: %+v, %v", r, err)
	}
	kept[0].Offset++
	if _, err := Copy(t.Context(), copied, -3, kept); err == nil || !strings.Contains(err.Error(), "transactions") {
		t.Errorf("with a gap: %v", err)
	}
}

func TestFilesOfCheckpoints(t *testing.T) {
	s := newSite(0)
	two := s.sign(5, 0, 0) + s.sign(20, 0, 0)
	for _, text := range []string{two, strings.TrimSpace(two), "\ufeff\n" + strings.ReplaceAll(two, "\n", " \r\n  ")} {
		if all, err := s.key.Read(strings.NewReader(text)); err != nil || len(all) != 2 || all[1].Size != 20 {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := newSite(1).key.Read(strings.NewReader(two)); !errors.Is(err, ErrOtherKey) {
		t.Error(err)
	}
	for _, text := range []string{strings.Replace(two, "offset 20", "offset 21", 1), two[:len(two)-120]} {
		if _, err := s.key.Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), "line 9") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func (s *site) prove(index uint64) *Proof {
	p := &Proof{Leaf: base64.StdEncoding.EncodeToString(s.records[index].appendLeaf(nil)), Index: int64(index), Checkpoint: s.sign(20, 0, 0)}
	hashes, _ := s.tree.InclusionProof(index, 20)
	for _, h := range hashes {
		p.Hashes = append(p.Hashes, tlog.Hash(h).String())
	}
	return p
}

func TestProofs(t *testing.T) {
	s := newSite(0)
	p, err := ParseProof(strings.ReplaceAll(s.prove(6).String(), "\n", "\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	if r, _, err := p.Verify(s.key); err != nil || string(r.Value) != "6" || r.Key != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	p.Leaf = s.prove(7).Leaf
	if _, _, err := p.Verify(s.key); !IsFailure(err) {
		t.Error(err)
	}
}

func FuzzLeaf(f *testing.F) {
	f.Add(newSite(0).records[0].appendLeaf(nil))
	f.Add(opaque(1, make([]byte, batch.HeaderSize)).appendLeaf(nil))
	f.Fuzz(func(t *testing.T, leaf []byte) {
		if r, ok := parseLeaf(leaf); ok && !bytes.Equal(r.appendLeaf(nil), leaf) {
			t.Errorf("%+v has another leaf", r)
		}
	})
}

// No text makes the key confirm anything but what was signed.
func FuzzFiles(f *testing.F) {
	s := newSite(0)
	f.Add(s.prove(6).String())
	f.Add(s.sign(20, 0, 0))
	f.Fuzz(func(t *testing.T, text string) {
		parse(text)
		all, _ := s.key.Read(strings.NewReader(text))
		if slices.ContainsFunc(all, func(c *Checkpoint) bool { return c.Size != 20 }) {
			t.Error("another checkpoint is valid")
		}
		if p, err := ParseProof(text); err == nil {
			if r, _, err := p.Verify(s.key); err == nil && !bytes.Equal(r.Value, s.records[p.Index].Value) {
				t.Error("another record is valid")
			}
		}
	})
}
