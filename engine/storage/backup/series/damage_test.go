package series

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
)

func TestDamageCostsOnlyWhatIsNamed(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed)
			m.users, m.Requests = int(seed%2)*20, int(seed%3)*4
			for range 7 {
				must(0, m.run())
			}
			must(m.Prune(t.Context(), 2+int(seed%4), 0, false))
			for i, name := range slices.Sorted(maps.Keys(m.store.objects)) {
				intact := m.store.objects[name]
				flipped := bytes.Clone(intact)
				flipped[m.random.IntN(len(intact))] ^= 4
				for kind, data := range [][]byte{nil, flipped, intact} {
					if testing.Short() && kind != i%3 {
						continue
					}
					m.store.objects[name] = data
					switch kind {
					case 0:
						delete(m.store.objects, name)
					case 2:
						m.store.archived = name
					}
					m.checkDamaged(name, []string{"", "confidential"}[m.random.IntN(2)])
				}
				m.store.objects[name], m.store.archived = intact, ""
			}
		})
	}
}

// After a truncation, the links before a lost index are outdated. Only a chain of 4e93a59a
// leads to them.
func TestOutdatedOffsetsAreNamed(t *testing.T) {
	seeds := uint64(6)
	if testing.Short() {
		seeds = 2
	}
	for _, released := range []bool{false, true} {
		outdated := 0
		for seed := range seeds {
			m := newModel(t, seed)
			m.truncates, m.released = true, released
			for range 5 {
				must(0, m.run())
			}
			for name := range m.store.objects {
				if strings.Contains(name, indexesFolder) {
					m.store.archived = name
					outdated += m.checkUncertain()
				}
			}
		}
		if released != (outdated > 0) {
			t.Errorf("released is %v, and the restores have %d outdated offsets", released, outdated)
		}
	}
}

// checkUncertain restores the newest run, and counts the offsets that differ and are not left out.
func (m *model) checkUncertain() (outdated int) {
	ctx := m.t.Context()
	s := must(m.FetchIntact(ctx, must(m.Select(ctx, 0, time.Time{})), "", []age.Identity{m.identity}, quiet))
	defer s.Close()
	got, v := m.restore(s), must(m.Verify(ctx, true, quiet))
	for i, l := range m.logs {
		batches := make([][]byte, len(l.batches))
		for scan := batch.Scan(got.records[i]); scan.Next(); {
			batches[scan.Header().BaseOffset] = scan.Bytes()
		}
		for offset := l.start; offset < int64(len(batches)); offset++ {
			if bytes.Equal(batches[offset], l.batches[offset]) || namesOffset(s.Lost, i, offset) {
				continue
			}
			outdated++
			for _, named := range [][]Loss{slices.Clone(s.Lost), slices.Clone(v.Lost)} {
				for j, loss := range named {
					named[j].Offsets = slices.Concat(loss.Offsets, loss.Uncertain)
				}
				if !namesOffset(named, i, offset) {
					m.t.Fatalf("%s: offset %d of partition %d differs; the restore names %v, and the verification %v", m.store.archived, offset, i, s.Lost, v.Lost)
				}
			}
		}
	}
	return outdated
}

// checkDamaged restores the newest run, and compares what it lacks with what it names.
func (m *model) checkDamaged(object, topic string) {
	ctx, identities := m.t.Context(), []age.Identity{m.identity}
	run := must(m.Select(ctx, 0, time.Time{}))
	s, err := m.FetchIntact(ctx, run, topic, identities, quiet)
	if err != nil {
		if topic == "" || !strings.Contains(err.Error(), object) || !strings.Contains(err.Error(), "has no topic") {
			m.t.Fatalf("%s: %v", object, err)
		}
		return // all runs share the pack with the topic's name
	}
	defer s.Close()
	got, v := m.restore(s), must(m.Verify(ctx, m.store.archived != "", quiet))
	fail := func(problem string) {
		m.t.Fatalf("%s: %s; the restore names %v, %v and %v, and the verification %+v", object, problem, s.Damage, s.Lost, s.notes, v)
	}
	switch {
	case len(s.Lost) > 0 && (!strings.Contains(fmt.Sprint(s.Damage), object) || !strings.Contains(fmt.Sprint(v.Damage), object)):
		fail("the object is not named")
	case slices.ContainsFunc(s.Lost, func(l Loss) bool { return l.Uncertain != nil }):
		fail("offsets are uncertain")
	case run.Number != 7 && !strings.Contains(fmt.Sprint(s.Lost, s.notes), "run 7"):
		fail("an earlier run is restored silently")
	}
	for i, all := range m.want[run.Number] {
		var want []byte
		for scan := batch.Scan(all); scan.Next(); {
			switch offset := scan.Header().BaseOffset; {
			case !namesOffset(s.Lost, i, offset):
				want = append(want, scan.Bytes()...)
			case !namesOffset(v.Lost, i, offset):
				fail(fmt.Sprint("the verification omits offset ", offset))
			}
		}
		if !bytes.Equal(got.records[i], want) {
			fail(fmt.Sprint("partition ", i, " has other records than those that are not named"))
		}
	}
	lost := func(section string) bool {
		return slices.ContainsFunc(s.Lost, func(l Loss) bool {
			return (&metadata{lost: l.Metadata}).lacks(section) && slices.ContainsFunc(v.Lost, func(l Loss) bool { return l.Metadata != nil })
		})
	}
	for section, exact := range map[string]bool{
		archive.SectionTopics:  got.Topics[0].Name == "confidential",
		archive.SectionZnodes:  topic != "" || got.tree == "znodes",
		archive.SectionOffsets: topic != "" || len(got.Offsets) == 1,
		"/cairn/secret/users":  topic != "" || reflect.DeepEqual(got.State, m.stateOf(run.Number)),
	} {
		if !exact && !lost(section) {
			fail("the section " + section + " differs")
		}
	}
}

func namesOffset(losses []Loss, partition int, offset int64) bool {
	return slices.ContainsFunc(losses, func(l Loss) bool {
		return l.Partition != nil && *l.Partition == partition &&
			slices.ContainsFunc(l.Offsets, func(r archive.Range) bool { return r.Start <= offset && offset < r.End })
	})
}

// objectsOf returns the objects that a run has written to a folder.
func (s *site) objectsOf(folder string, run int) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.store.objects)) {
		if strings.Contains(name, fmt.Sprintf("/%s/%010d", folder, run)) {
			names = append(names, name)
		}
	}
	return names
}

func (s *site) losses() string {
	snapshot := must(s.FetchIntact(s.t.Context(), must(s.Select(s.t.Context(), 0, time.Time{})), "", []age.Identity{s.identity}, quiet))
	defer snapshot.Close()
	return strings.ReplaceAll(Summarize(snapshot.Lost), " of series "+s.state.Series, "")
}

func TestLossesAreExact(t *testing.T) {
	for want, damage := range map[string]func(s *site) []string{
		"topic readings, partition 0, offsets 0, 3 to 4": func(s *site) []string {
			return slices.Concat(s.objectsOf(indexesFolder, 1), s.objectsOf(indexesFolder, 4), s.objectsOf(packsFolder, 5))
		},
		"the whole of run 8; topic readings, partition 0, offset 7": func(s *site) []string { return s.objectsOf(runsFolder, 8) },
		"other settings, znodes), for which that of run 6 is used; topic readings, partition 0, offsets 6 to 7": func(s *site) []string {
			return slices.Concat(s.objectsOf(packsFolder, 7), s.objectsOf(packsFolder, 8))
		},
	} {
		s := newSite(t, 1)
		s.runs(8)
		for _, name := range damage(s) {
			s.store.objects[name] = []byte("damaged")
		}
		if got := s.losses(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestVerifyNamesTopics(t *testing.T) {
	s, ctx := newSite(t, 1), t.Context()
	s.runs(3)
	delete(s.store.objects, s.objectsOf(indexesFolder, 2)[0])
	v := must(s.Verify(ctx, true, quiet))
	byID := Summarize(v.Lost)
	must(0, s.NameTopics(ctx, v.Lost, []age.Identity{s.identity}))
	if byName := Summarize(v.Lost); byID != "topic ID AQ, partition 0, offset 1" || byName != "topic readings, partition 0, offset 1" {
		t.Errorf("got %q, and with the key %q", byID, byName)
	}
}

func TestForgedIndexIsNoBypass(t *testing.T) {
	s, ctx := newSite(t, 1), t.Context()
	s.runs(4)
	must(s.Prune(ctx, 1, 0, false))
	delete(s.store.objects, s.objectsOf(indexesFolder, 3)[0])
	if got := s.losses(); !strings.HasSuffix(got, "offset 2") {
		t.Errorf("with signed indexes: %s", got)
	}
	forged := must(encodeSigned(index{Links: map[Key]link{"01-0": {Copy: 1, Final: new(int64(3))}}}, "another key"))
	s.store.objects[refOf(3, forged).in(s.state.Series, indexesFolder)] = forged
	if got := s.losses(); !strings.HasSuffix(got, "offset 2") {
		t.Errorf("with a forged index: %s", got)
	}
}

// The log may be truncated between two attempts at a run, so their copies must not pass for one.
func TestTwoCopiesInOneRunHaveNoCommonNumber(t *testing.T) {
	const key = Key("")
	w := &Writer{state: &State{Next: 5, Positions: map[Key]Position{key: {Copy: 2, Index: refOf(5, nil)}}}}
	for i, want := range []int64{5, 0, 0} {
		w.Open(key, Position{})
		p := w.state.Positions[key]
		if p.Copy != want {
			t.Fatalf("copy %d has the number %d, want %d", i+1, p.Copy, want)
		}
		p.Index = refOf(5, []byte{byte(i)})
		w.state.Positions[key] = p
	}
}
