package audit

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"github.com/transparency-dev/merkle/testonly"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// partition is a log in memory, with its audit trail.
type partition struct {
	t       testing.TB
	offsets []int64
	leaves  [][]byte
	log     Log
	step    Step
	state   State
	origins int
	read    int // leaves
}

func newPartition(t testing.TB, subtrees int) *partition {
	private, _, err := note.GenerateKey(rand.NewChaCha8([32]byte{}), "test")
	if err != nil {
		t.Fatal(err)
	}
	signer, _ := note.NewSigner(private)
	p := &partition{t: t, step: Step{Now: time.Unix(1e9, 0), Subtrees: subtrees, Bytes: 1 << 30, Signer: signer}}
	p.log.Read = func(from int64, visit func(int64, []byte) error) error {
		if from < p.log.Start {
			t.Fatalf("read from %d, but the log starts at %d", from, p.log.Start)
		}
		for i := p.indexOf(from); i < len(p.offsets); i++ {
			p.read++
			if err := visit(p.offsets[i], p.leaves[i]); err != nil {
				return err
			}
		}
		return nil
	}
	return p
}

func (p *partition) indexOf(offset int64) int {
	return sort.Search(len(p.offsets), func(i int) bool { return p.offsets[i] >= offset })
}

func (p *partition) produce(n int) {
	for range n {
		p.offsets, p.leaves = append(p.offsets, p.log.End), append(p.leaves, AppendRecord(nil, p.log.End, 1, nil, []byte("value"), 0))
		p.log.End++
	}
}

// advance signs the log, and continues from the stored form, as another node would.
func (p *partition) advance() {
	p.t.Helper()
	p.origins++
	p.step.Origin = fmt.Sprint("origin", p.origins)
	next, err := p.state.Advance(p.log, p.step)
	if err != nil {
		p.t.Fatal(err)
	}
	if p.state, err = Decode(next.Encode(p.step.Subtrees)); err != nil || !reflect.DeepEqual(p.state, next) {
		p.t.Fatalf("stored %+v, loaded %+v: %v", next, p.state, err)
	}
}

func raw(hashes []tlog.Hash) (all [][]byte) {
	for _, h := range hashes {
		all = append(all, h[:])
	}
	return all
}

// The reference implementation is transparency-dev/merkle, which keeps every leaf.
func TestTreesAndProofsAgreeWithAnotherImplementation(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		p, reference := newPartition(t, 1+random.IntN(8)), testonly.New(rfc6962.DefaultHasher)
		for range 25 {
			for range random.IntN(3) {
				p.produce(random.IntN(40))
				p.log.End += random.Int64N(3) // transaction markers
			}
			trimmed, signed := random.IntN(8) == 0, p.state.Offset
			switch retained := signed - p.log.Start; {
			case trimmed:
				p.log.Start += random.Int64N(retained + 1)
			case random.IntN(3) == 0:
				p.log.Expired = p.log.Start + random.Int64N(p.log.End-p.log.Start+1)
			}
			before := p.state
			p.advance()
			s := &p.state
			if !trimmed && (s.StartOffset != max(before.StartOffset, p.log.Expired) || s.Trimmed != before.Trimmed) {
				t.Fatalf("seed %d: retention up to %d leads to %+v", seed, p.log.Expired, s)
			}
			p.log.Start = s.StartOffset // the hold moves
			reference.AppendData(p.leaves[reference.Size():]...)
			if root := s.Tree.Root(); !bytes.Equal(root[:], reference.Hash()) || s.Origin != "origin1" || int(s.Tree.Start) != p.indexOf(s.StartOffset) {
				t.Fatalf("seed %d: wrong state %+v", seed, s)
			}
			if n := len(s.Tree.Subtrees); n > p.step.Subtrees+30 {
				t.Fatalf("seed %d: %d subtrees", seed, n)
			}
			if retained := s.Tree.Size() - s.Tree.Start; retained > 0 {
				index := s.Tree.Start + random.Int64N(retained)
				checkProofs(p, reference, index, index+1+random.Int64N(s.Tree.Size()-index))
			}
		}
	}
}

func checkProofs(p *partition, reference *testonly.Tree, index, size int64) {
	p.t.Helper()
	tree, root := &p.state.Tree, reference.HashAt(uint64(size))
	in, err := tree.ProveRecord(p.offsets[index], size, p.log.Read)
	if err == nil {
		err = proof.VerifyInclusion(rfc6962.DefaultHasher, uint64(index), uint64(size), rfc6962.DefaultHasher.HashLeaf(in.Leaf), raw(in.Hashes), root)
	}
	if err != nil || in.Index != index {
		p.t.Fatalf("leaf %d of %d: index %d, %v", index, size, in.Index, err)
	}
	old := max(index, 1)
	hashes, err := tree.ProveConsistency(old, size, p.log.Read)
	if err == nil {
		err = proof.VerifyConsistency(rfc6962.DefaultHasher, uint64(old), uint64(size), raw(hashes), reference.HashAt(uint64(old)), root)
	}
	if err != nil {
		p.t.Fatalf("from %d to %d: %v", old, size, err)
	}
}

func TestAProofReadsOneSubtreeAndNoticesAChange(t *testing.T) {
	p := newPartition(t, 128)
	p.produce(20_000)
	p.advance()
	p.read = 0
	if _, err := p.state.Tree.ProveRecord(1000, 20_000, p.log.Read); err != nil || p.read > 20_000/64 {
		t.Errorf("read %d records: %v", p.read, err)
	}
	p.leaves[1001] = []byte("changed")
	if _, err := p.state.Tree.ProveRecord(1000, 20_000, p.log.Read); !errors.Is(err, ErrMismatch) {
		t.Error(err)
	}
	p.log.Expired = 1000 // retention goes on, and the checkpoint says that something is missing
	if p.advance(); p.state.StartOffset != 1024 || p.state.Trimmed != 1024 {
		t.Errorf("%+v", p.state)
	}
	if _, err := p.state.Tree.ProveRecord(1000, 20_000, p.log.Read); !errors.Is(err, ErrExpired) {
		t.Error(err)
	}
}

func TestOnlyAChangeIsSigned(t *testing.T) {
	p := newPartition(t, 4)
	p.produce(1000)
	p.advance()
	before := p.state
	_, stable := before.Encode(4)
	p.step.Now = p.step.Now.Add(time.Hour)
	if p.advance(); p.state.Checkpoint != before.Checkpoint {
		t.Error("an idle log has a new checkpoint")
	}
	p.produce(3)
	p.advance()
	if _, after := p.state.Encode(4); !bytes.Equal(stable, after) || p.state.Checkpoint == before.Checkpoint {
		t.Error("a few records must change the head, and nothing else")
	}
}

func TestABacklogTakesSeveralCheckpoints(t *testing.T) {
	p, whole := newPartition(t, 4), newPartition(t, 4)
	p.produce(100)
	whole.produce(100)
	whole.advance()
	p.step.Bytes = 30 * len(p.leaves[0])
	for _, want := range []int64{30, 60, 90, 100} {
		if p.advance(); p.state.Offset != want {
			t.Fatalf("offset %d, want %d", p.state.Offset, want)
		}
	}
	if p.state.Tree.Root() != whole.state.Tree.Root() {
		t.Error("the roots differ")
	}
}

func TestRecordsThatAreDeletedBeforeTheyAreSignedAreCounted(t *testing.T) {
	p := newPartition(t, 4)
	p.produce(10)
	p.advance()
	p.produce(20)
	p.log.Start = 25
	if p.advance(); p.state.Trimmed != 25 || p.state.Tree.Start != 10 || p.state.Tree.Size() != 15 || p.state.Origin != "origin1" {
		t.Errorf("%+v", p.state)
	}
}

func TestAnotherHistoryGetsAnotherOrigin(t *testing.T) {
	lose := func(p *partition) { p.offsets, p.leaves, p.log.End = p.offsets[:7], p.leaves[:7], 7 }
	for reason, change := range map[string]func(*partition){
		Truncated: func(p *partition) { lose(p); p.log.Truncated = true },
		Changed:   func(p *partition) { lose(p); p.log.End++; p.produce(5) },
		Restored: func(p *partition) {
			head, subtrees := p.state.Encode(4)
			head, _ = MarkRestored(head, subtrees)
			p.state, _ = Decode(head, subtrees)
			p.log.TopicID[0]++
		},
	} {
		p := newPartition(t, 4)
		p.produce(10)
		p.advance()
		p.leaves = slices.Clone(p.leaves)
		link := fmt.Sprintf("\nprevious origin1 10 %s %s\n", p.state.Tree.Root(), reason)
		if change(p); reason == Changed {
			p.leaves[8] = []byte("another record at offset 9")
		}
		p.advance()
		if s := p.state; s.Origin != "origin2" || !strings.Contains(s.Checkpoint, link) || int(s.Tree.Size()) != len(p.leaves) || s.FromBackup {
			t.Errorf("%s: %+v", reason, s)
		}
	}
}

func TestLeavesNeverChange(t *testing.T) {
	leaf := AppendHeader(AppendRecord(nil, 7, -1, nil, []byte{}, 1), "h", []byte("v"))
	if got, want := fmt.Sprintf("%x", leaf), "01"+"0000000000000007"+"ffffffffffffffff"+"ffffffff"+"00000000"+"00000001"+"0000000168"+"0000000176"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	p := newPartition(f, 4)
	p.produce(37)
	p.log.Expired = 11
	p.advance()
	head, subtrees := p.state.Encode(4)
	f.Add(head, subtrees)
	f.Fuzz(func(t *testing.T, head, subtrees []byte) {
		s, err := Decode(head, subtrees)
		if err != nil {
			return
		}
		var size int64
		for _, sub := range s.Tree.Frontier() {
			size += 1 << sub.Level
		}
		if size != s.Tree.Size() || s.Tree.Start < 0 || s.Tree.Start > size {
			t.Errorf("%+v", s)
		}
	})
}
