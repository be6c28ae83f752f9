package series

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
)

var errInjected = errors.New("injected failure")

// memory is a store in which the nth change fails, before or after it takes effect.
type memory struct {
	mu       sync.Mutex // protects changes
	objects  map[string][]byte
	archived string
	denied   string // a prefix
	failIn   int
}

func (m *memory) change(apply func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failIn--; m.failIn == 0 {
		return errInjected
	}
	apply()
	if m.failIn--; m.failIn == 0 {
		return errInjected
	}
	return nil
}

func (m *memory) Put(_ context.Context, name string, data []byte) error {
	return m.change(func() { m.objects[name] = bytes.Clone(data) })
}

func (m *memory) Delete(_ context.Context, name string) error {
	return m.change(func() { delete(m.objects, name) })
}

func (m *memory) Get(ctx context.Context, name string, _ int64) ([]byte, error) {
	return m.objects[name], m.Probe(ctx, name)
}

func (m *memory) Probe(_ context.Context, name string) error {
	if m.objects[name] == nil {
		return objects.ErrMissing
	}
	if m.denied != "" && strings.HasPrefix(name, m.denied) {
		return objects.ErrDenied
	}
	if name == m.archived {
		return objects.ErrArchived
	}
	return nil
}

func (m *memory) List(_ context.Context, folder string) (entries []objects.Entry, _ error) {
	for _, name := range slices.Sorted(maps.Keys(m.objects)) {
		if rest, ok := strings.CutPrefix(name, folder); ok {
			first, _, isFolder := strings.Cut(strings.TrimPrefix(rest, "/"), "/")
			e := objects.Entry{Name: first}
			if !isFolder {
				e.Bytes, e.Archived = int64(len(m.objects[name])), name == m.archived
			}
			entries = append(entries, e)
		}
	}
	return slices.Compact(entries), nil
}

// log has a batch or nil at each offset. From stable on, the next run may see other batches.
type log struct {
	start, stable int64
	batches       [][]byte
}

type model struct {
	Repository
	t        testing.TB
	random   *rand.Rand
	store    *memory
	identity *age.X25519Identity
	saved    []byte
	logs     [3]log
	skew     time.Duration       // of the site's clock
	want     map[int64][3][]byte // by run
	users    int                 // many make the metadata large enough for parts
	// truncates lets the logs lose stable records. released omits link.Copy, as 4e93a59a does.
	truncates, released bool
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func quiet(int64, float64) {}

func hour(n int64) time.Time { return time.Unix(3600*n, 0) }

func newModel(t testing.TB, seed uint64) *model {
	store := &memory{objects: map[string][]byte{}}
	return &model{
		Repository: Repository{Store: store, SigningKeys: []string{"key"}, EmptyTree: noTree}, t: t, random: rand.New(rand.NewPCG(seed, 0)), store: store,
		identity: must(age.GenerateX25519Identity()), saved: must(NewState(hour(0)).Encode()), want: map[int64][3][]byte{},
	}
}

func (m *model) evolve(l *log) {
	l.batches = l.batches[:l.stable]
	for range m.random.IntN(8) {
		options := batch.NewOptions()
		options.BaseOffset = int64(len(l.batches))
		b := batch.NewBuilder(options)
		b.Append(1, nil, fmt.Append(nil, "confidential", m.random.Int()))
		if l.batches = append(l.batches, nil); m.random.IntN(3) > 0 {
			l.batches[options.BaseOffset] = must(b.Build(nil))
		}
	}
	l.stable += m.random.Int64N(int64(len(l.batches)) - l.stable + 1)
	if m.random.IntN(5) == 0 {
		l.start += m.random.Int64N(l.stable - l.start + 1)
	}
}

// run changes the logs, and attempts a run.
func (m *model) run() error {
	state, topic := must(DecodeState(m.saved)), archive.Topic{Name: "confidential", ID: []byte{1}, ReplicationFactor: 1}
	var want [3][]byte
	for i := range m.logs {
		l := &m.logs[i]
		if m.truncates && m.random.IntN(4) == 0 {
			l.stable = l.start + m.random.Int64N(l.stable-l.start+1)
			delete(state.Positions, KeyOf(topic.ID, i))
		}
		m.evolve(l)
		topic.Partitions, want[i] = append(topic.Partitions, archive.Range{Start: l.start, End: int64(len(l.batches))}), slices.Concat(l.batches[l.start:]...)
	}
	m.want[state.Next] = want
	w := NewWriter(m.t.Context(), WriterConfig{Store: m.store, Recipients: Recipients{m.identity.Recipient()}, SigningKey: "key", PackBytes: 250, MergeIndexes: 5, Save: m.save}, state)
	offsets := []archive.GroupOffsets{{Group: []byte("g"), Offsets: []archive.Offset{{Offset: m.logs[0].start}}}}
	err := w.Begin(&archive.Manifest{
		Header: archive.Header{Time: hour(state.Next).Add(m.skew)}, Topics: []archive.Topic{topic}, Offsets: offsets, State: m.stateOf(state.Next),
	}, strings.NewReader("znodes"), int64(len("znodes")))
	for i := 0; i < len(m.logs) && err == nil; i++ {
		err = m.copyLog(w, KeyOf(topic.ID, i), &m.logs[i])
	}
	if err == nil {
		_, err = w.Commit()
	}
	if err != nil {
		return err
	}
	return m.save(state)
}

// stateOf returns the users of a run, in which one user has another password.
func (m *model) stateOf(run int64) (users []archive.Znode) {
	for i := range m.users {
		users = append(users, archive.Znode{Path: fmt.Sprint("/cairn/secret/users/confidential", i), Data: make([]byte, 1000)})
	}
	if users != nil {
		users[int(run)%m.users].Data[0] = 1
	}
	return users
}

func (m *model) save(s *State) error { return m.store.change(func() { m.saved = must(s.Encode()) }) }

func (m *model) copyLog(w *Writer, key Key, l *log) (err error) {
	p, _ := w.Position(key)
	if p.Offset <= l.start || m.random.IntN(15) == 0 {
		p = Position{Start: l.start, Offset: l.start}
	}
	p = w.Rewind(key, p)
	w.Open(key, p)
	if m.released {
		p.Copy, w.state.Indexes = 0, 0
		w.state.Positions[key] = p
	}
	for offset := p.Offset; offset < int64(len(l.batches)) && err == nil; offset++ {
		if b := l.batches[offset]; b != nil {
			err = w.Append(b)
		}
		if w.Advance(l.start, min(offset+1, l.stable), 0); err == nil && m.random.IntN(8) == 0 {
			err = w.Checkpoint()
		}
	}
	return err
}

func (m *model) check(run Run) error {
	s, err := m.Fetch(m.t.Context(), run, "", []age.Identity{m.identity}, quiet)
	if err != nil {
		return err
	}
	defer s.Close()
	got := m.restore(s)
	if want := m.want[run.Number]; got.tree != "znodes" || !slices.EqualFunc(got.records[:], want[:], bytes.Equal) || !reflect.DeepEqual(got.State, m.stateOf(run.Number)) {
		m.t.Fatalf("run %d has other content than was written", run.Number)
	}
	return nil
}

type restored struct {
	*archive.Manifest
	tree    string
	records [3][]byte
}

func (m *model) restore(s *Snapshot) restored {
	var file bytes.Buffer
	if err := s.WriteArchive(m.t.Context(), &file, quiet); err != nil {
		m.t.Fatalf("run %d fails after its verification: %v", s.manifest.Number, err)
	}
	in := must(archive.Open(&file, 1<<20))
	got := restored{Manifest: in.Manifest, tree: string(must(io.ReadAll(in.Tree())))}
	p, batches, err := in.Next()
	for ; err == nil; p, batches, err = in.Next() {
		got.records[p.Index] = append(got.records[p.Index], batches...)
	}
	if err != io.EOF {
		m.t.Fatalf("run %d is invalid: %v", s.manifest.Number, err)
	}
	return got
}

func TestEveryRunRestoresAfterFailuresAndPruning(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed)
			m.users, m.Requests = int(1-seed%2)*20, int(seed%3)*4
			must(0, m.run())
			for step := range 24 {
				m.store.failIn = m.random.IntN(50)
				var err error
				if step%4 < 3 {
					err = m.run()
				} else {
					_, err = m.Prune(t.Context(), 1+m.random.IntN(3), 0, false)
				}
				if errors.Is(err, errInjected) {
					err = must(DecodeState(m.saved)).Sweep(t.Context(), m.store, m.save)
				}
				runs, damage, listErr := m.Runs(t.Context())
				for _, run := range runs {
					err = errors.Join(err, m.check(run))
				}
				if err = errors.Join(err, listErr, damage.Err(), must(m.Verify(t.Context(), true, quiet)).Damage.Err()); err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
			}
		})
	}
}

func modelWithRuns(t testing.TB, runs int) *model {
	m := newModel(t, 1)
	for range runs {
		must(0, m.run())
	}
	return m
}

// This also shows that pruning leaves nothing that the last run does not need.
func TestEachDamagedObjectIsNamed(t *testing.T) {
	m, ctx := modelWithRuns(t, 8), t.Context()
	must(m.Prune(ctx, 1, 0, false))
	run := must(m.Find(ctx, 0, time.Time{}))
	for name, data := range maps.Clone(m.store.objects) {
		var document any
		if decode(data, &document); strings.Contains(fmt.Sprint(string(data), document), "confidential") {
			t.Errorf("%s has plaintext", name)
		}
		flipped := bytes.Clone(data)
		flipped[m.random.IntN(len(data))] ^= 4
		for _, damaged := range [][]byte{nil, flipped, data[:len(data)-1]} {
			m.store.objects[name] = damaged
			if err, v := m.check(run), must(m.Verify(ctx, false, quiet)); !strings.Contains(fmt.Sprint(err), name) || len(v.Damage) != 1 || !strings.Contains(v.Damage[0], name) {
				t.Errorf("%s: the restore says %v, and the verification %v", name, err, v.Damage)
			}
			if p, _ := m.Prune(ctx, 1, 0, false); p.Objects > 0 {
				t.Fatalf("damage in %s has made %d objects look unused", name, p.Objects)
			}
		}
		m.store.objects[name] = data
	}
}

func TestSelectingRuns(t *testing.T) {
	m, ctx := modelWithRuns(t, 5), t.Context()
	if p := must(m.Prune(ctx, 1, 2*time.Hour, true)); p.Runs != 2 || p.Kept != 3 {
		t.Errorf("the dry run reports %+v", p)
	}
	for at, want := range map[time.Time]int64{{}: 5, hour(3): 3, hour(3).Add(-time.Second): 2, hour(1): 1, hour(0): 0} {
		if run, err := m.Find(ctx, 0, at); run.Number != want || (err != nil) != (want == 0) {
			t.Errorf("at %v: got run %d (%v), want %d", at, run.Number, err, want)
		}
	}
	series := must(DecodeState(m.saved)).Series
	m.store.objects[manifestName(series, 6)] = m.store.objects[manifestName(series, 1)]
	if _, err := m.Find(ctx, 0, time.Time{}); !errors.Is(err, ErrAltered) {
		t.Errorf("a renamed manifest gives %v", err)
	}
	if err := must(DecodeState(m.saved)).Check(ctx, m.store); !errors.Is(err, ErrDiverged) {
		t.Errorf("a store that is ahead gives %v", err)
	}
	m.identity = must(age.GenerateX25519Identity())
	if err := m.check(Run{Series: series, Number: 5}); !strings.Contains(fmt.Sprint(err), "private key") {
		t.Errorf("another key gives %v", err)
	}
}

// FuzzIndex gives a run a forged index with a correct hash. PACK stands for a pack that exists.
func FuzzIndex(f *testing.F) {
	for _, e := range []string{`"bytes":9`, `"bytes":9,"pack":1`, `"bytes":-1`, `"bytes":9,"position":99999`, `"bytes":2147483647`, `"bytes":9,"seal":"AAAA","times":[[5,1]]`} {
		f.Add(`{"packs":["PACK"],"links":{"01-0":{"extents":[{"end":99,` + e + `}]}}}`)
	}
	f.Add(`{"packs":["../x"],"links":{"01-0":{"from":99,"previous":"../y"}}}`)
	f.Add(`{"packs":["PACK"],"layouts":[{"header":17,"plaintext":99999}],"links":{"01-0":{"extents":[{"end":99,"position":70000,"bytes":9,"seal":""}]}}}`)
	m := modelWithRuns(f, 4)
	run, intact := must(m.Find(f.Context(), 0, time.Time{})), m.store.objects
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := decodeManifest([]byte(magic+text), "key"); err == nil {
			t.Fatal("a manifest without a signature is accepted")
		}
		m.store.objects = maps.Clone(intact)
		forged := must(m.manifest(t.Context(), run.Series, run.Number))
		data, _ := encode(json.RawMessage(strings.ReplaceAll(text, "PACK", string(forged.Metadata[0]))))
		forged.Partitions["01-0"] = head{Range: archive.Range{End: forged.Partitions["01-0"].End}, Index: refOf(1, data)}
		m.store.objects[refOf(1, data).in(run.Series, indexesFolder)] = data
		m.store.objects[manifestName(run.Series, run.Number)] = must(encodeManifest(forged, "key"))
		for topic, period := range map[string]Period{"": {}, "confidential": Period{}.OrAll()} {
			s, err := m.FetchPeriod(t.Context(), Selection{Run: run}, topic, period, []age.Identity{m.identity}, quiet)
			if err == nil {
				err = s.WriteArchive(t.Context(), io.Discard, quiet)
				s.Close()
			}
			if err != nil && !errors.Is(err, archive.ErrDamaged) && !errors.Is(err, ErrAltered) {
				t.Fatal(err)
			}
		}
	})
}
