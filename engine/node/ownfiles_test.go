package node

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cairn/engine/storage/damage"
	"cairn/platform/vfs"
)

// joinedBySecret starts three nodes, of which the first has invited the others and knows them only
// by its tree.
func joinedBySecret(t *testing.T) *servers {
	t.Helper()
	s := newServers(t, 0)
	secret, address := s.invited()
	for id := uint64(2); id <= 3; id++ {
		if err := s.requests(id, address, secret); err != nil {
			t.Fatal(err)
		}
		s.again(id)
	}
	s.voters(1, 2, 3)
	c := s.client()
	for i := range 10 {
		s.write(c, fmt.Sprint("/znode-", i))
	}
	c.Close()
	for id := range s.nodes {
		s.shows(id, "/znode-9")
	}
	return s
}

// flipOwnFiles flips a random bit in each of a node's own files, and returns their names.
func flipOwnFiles(t *testing.T, data string, r *rand.Rand) (names []string) {
	t.Helper()
	for _, pattern := range []string{"box.*", "machine.*", "*.json*", "ensemble/member.*", "ensemble/wal/*", "ensemble/snap/*"} {
		matches, _ := filepath.Glob(filepath.Join(data, pattern))
		for _, name := range matches {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			bit := r.UintN(7)
			if strings.HasSuffix(name, ".copy") {
				bit = 7 // not the bit that the file itself has lost
			}
			// The second half of a segment may be zeros, or be written just now.
			if err := vfs.FlipBit(vfs.OS(), name, r.Int64N(int64(len(bytes.TrimRight(b, "\x00"))/2)), bit); err != nil {
				t.Fatal(err)
			}
			names = append(names, name)
		}
	}
	if len(names) < 9 {
		t.Fatalf("only %v", names)
	}
	return names
}

func scrubOwnFiles(n *Node) damage.Result {
	result := make(chan damage.Result, 1)
	n.verifyOwnFiles(func(r damage.Result) { result <- r })
	return <-result
}

func (s *servers) awaitRepaired(id uint64, names []string) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("node %d has repaired %v", id, names), func() bool {
		reports := s.nodes[id].ownDamage()
		return !slices.ContainsFunc(names, func(name string) bool {
			return !slices.ContainsFunc(reports, func(r damage.Report) bool { return r.Path == name && r.State == damage.Repaired })
		})
	})
	if again := scrubOwnFiles(s.nodes[id]); len(again.Reports) > 0 {
		s.t.Errorf("node %d after the repair: %+v", id, again.Reports)
	}
}

func TestAFlipInEveryOwnFileOfEveryNodeIsRepaired(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s, r := joinedBySecret(t), rand.New(rand.NewPCG(1, 1))
	flipped, keys := map[uint64][]string{}, map[uint64]string{}
	for id := uint64(1); id <= 3; id++ {
		names := flipOwnFiles(t, s.configs[id].Data, r)
		if found := scrubOwnFiles(s.nodes[id]).Reports; len(found) != len(names) {
			t.Fatalf("node %d: flipped %v, found %+v", id, names, found)
		}
		s.awaitRepaired(id, names)
		keys[id] = s.nodes[id].key.Public().String()
	}
	for id := uint64(1); id <= 3; id++ {
		s.stop(id)
		flipped[id] = flipOwnFiles(t, s.configs[id].Data, r)
	}
	for id := range flipped {
		s.open(id)
	}
	for id, names := range flipped {
		s.ready(id)
		s.shows(id, "/znode-9")
		s.awaitRepaired(id, names)
		if n := s.nodes[id]; uint64(n.id.Number) != id || n.key.Public().String() != keys[id] {
			t.Errorf("node %d has become node %d with key %v", id, n.id.Number, n.key)
		}
	}
}

// The first node's settings name no other node and no key, so it needs its copy of both.
func TestTheFirstNodeRecoversFromACorruptLog(t *testing.T) {
	t.Parallel()
	for name, keepsID := range map[string]bool{"entries are lost": true, "all records are lost": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				s := joinedBySecret(t)
				before := s.nodes[1].ensemble.RaftID()
				s.stop(1)
				segment := filepath.Join(s.configs[1].Data, "ensemble/wal/00000000000000000001")
				b, err := os.ReadFile(segment)
				if err != nil {
					t.Fatal(err)
				}
				if keepsID {
					clear(b[100 : len(b)/2])
				} else {
					clear(b[:len(b)-100])
				}
				if err := os.WriteFile(segment, b, 0o640); err != nil {
					t.Fatal(err)
				}
				s.open(1)
				s.eventually("the node is to be opened again", func() bool { return errors.Is(s.nodes[1].Failed(), ErrRejoin) })
				s.stop(1)
				s.open(1)
				s.ready(1)
				s.shows(1, "/znode-9")
				s.awaitRepaired(1, []string{segment})
				if after := s.nodes[1].ensemble.RaftID(); (after == before) != keepsID {
					t.Errorf("raft id %d has become %d", before, after)
				}
			})
		})
	}
}
