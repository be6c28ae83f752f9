package series

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"cairn/engine/kafka/batch"
	"cairn/engine/storage/backup/archive"
)

// site adds one record to each partition before each run.
type site struct {
	Repository
	t          testing.TB
	store      *memory
	identity   *age.X25519Identity
	state      *State
	partitions int
	end        int64

	cluster      string
	mergeIndexes int
	compacted    bool
	own          []archive.Znode
	offsets      []archive.GroupOffsets // for runWith
	uploaded     int
}

func newSite(t testing.TB, partitions int) *site {
	store := &memory{objects: map[string][]byte{}}
	return &site{
		Repository: Repository{Store: store, SigningKeys: []string{"key"}, EmptyTree: noTree}, t: t, store: store,
		identity: must(age.GenerateX25519Identity()), state: NewState(hour(0)), partitions: partitions,
	}
}

func readingAt(partition int, offset int64) []byte {
	options := batch.NewOptions()
	options.BaseOffset = offset
	b := batch.NewBuilder(options)
	b.Append(1, nil, fmt.Appendf(nil, "%0100d", offset*100+int64(partition)))
	return must(b.Build(nil))
}

func (s *site) runs(count int) {
	for range count {
		s.end++
		s.run()
	}
}

func (s *site) run() {
	topic := archive.Topic{Name: "readings", ID: []byte{1}, ReplicationFactor: 1}
	for range s.partitions {
		topic.Partitions = append(topic.Partitions, archive.Range{End: s.end})
	}
	w := NewWriter(s.t.Context(), WriterConfig{
		Store: s.store, Recipients: Recipients{s.identity.Recipient()}, SigningKey: "key", MergeIndexes: s.mergeIndexes,
		Save: func(*State) error { return nil }, Stored: func(bytes int) { s.uploaded += bytes },
	}, s.state)
	must(0, w.Begin(&archive.Manifest{Header: archive.Header{Time: hour(s.state.Next), ClusterID: s.cluster}, Topics: []archive.Topic{topic}, State: s.own}, strings.NewReader(""), 0))
	for i := range s.partitions {
		key := KeyOf(topic.ID, i)
		p, _ := w.Position(key)
		p.Compacted = s.compacted
		p = w.Rewind(key, p)
		w.Open(key, p)
		for offset := p.Offset; offset < s.end; offset++ {
			must(0, w.Append(readingAt(i, offset)))
		}
		w.Advance(0, s.end, 0)
	}
	must(w.Commit())
}

// restore reads a run twice, as the command does, and checks that it has the records up to an offset.
func (s *site) restore(number, end int64) {
	ctx := s.t.Context()
	snapshot := must(s.Fetch(ctx, must(s.Find(ctx, number, time.Time{})), "", []age.Identity{s.identity}, quiet))
	defer snapshot.Close()
	var file bytes.Buffer
	must(0, snapshot.WriteArchive(ctx, io.Discard, quiet))
	must(0, snapshot.WriteArchive(ctx, &file, quiet))
	in, next := must(archive.Open(&file, 1<<24)), make([]int64, s.partitions)
	p, batches, err := in.Next()
	for ; err == nil; p, batches, err = in.Next() {
		for scan := batch.Scan(batches); scan.Next(); next[p.Index]++ {
			if !bytes.Equal(scan.Bytes(), readingAt(int(p.Index), next[p.Index])) {
				s.t.Fatalf("partition %d has another record at offset %d", p.Index, next[p.Index])
			}
		}
	}
	if err != io.EOF || in.Records != end*int64(s.partitions) {
		s.t.Fatalf("run %d has %d records (%v)", number, in.Records, err)
	}
}

// The file has the objects and the state that package series of 4e93a59a wrote for five runs of a site.
func TestReleasedSeriesRestoresAndContinues(t *testing.T) {
	var released struct {
		Identity string
		State    []byte
		Objects  map[string][]byte
	}
	must(0, json.Unmarshal(must(os.ReadFile("testdata/4e93a59a.json")), &released))
	s := newSite(t, 2)
	s.identity, s.state, s.store.objects = must(age.ParseX25519Identity(released.Identity)), must(DecodeState(released.State)), released.Objects
	s.end, s.mergeIndexes, s.Requests = 5, 3, 4
	s.restore(0, 5)

	name := s.objectsOf(indexesFolder, 3)[0]
	s.store.archived = name
	const change = "any later change at offsets 0 to 1, such as a transaction's commit or a truncation"
	if got := s.losses(); got != "topic readings, partition 0, offset 2; topic readings, partition 1, offset 2; "+
		"topic readings, partition 0, "+change+"; topic readings, partition 1, "+change {
		t.Errorf("without an index: %s", got)
	}
	s.store.archived = ""

	s.runs(5)
	for run := range int64(10) {
		s.restore(run+1, run+1)
	}
	if must(s.Prune(t.Context(), 1, 0, false)); s.store.objects[name] != nil {
		t.Error("the released chain was not merged")
	}
	s.restore(0, 10)
}
