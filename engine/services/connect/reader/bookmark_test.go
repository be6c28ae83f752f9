package reader

import (
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/storage/backup/lineage"
)

// A topic grows, is read, backed up and deleted, and then recreated or restored from any backup.
func TestARestoredTopicContinuesAtItsFirstUndeliveredRecord(t *testing.T) {
	type topic struct {
		lineage.Topic
		records []uint64
	}
	for seed := range uint64(2000) {
		random, delivered := rand.New(rand.NewPCG(seed, 0)), map[uint64]bool{}
		var all bookmarks
		var backups []topic
		for id := range byte(8) {
			now := topic{Topic: lineage.Topic{ID: []byte{id}}}
			if i := random.IntN(len(backups) + 1); i < len(backups) {
				now = topic{backups[i].Restored(now.ID, nil, []int64{int64(len(backups[i].records))}), slices.Clone(backups[i].records)}
			}
			at, recovered, _ := all.relatedTo("in", now.Topic).resume(now.Topic, 0)
			for offset, r := range now.records {
				if delivered[r] != (int64(offset) < at) || recovered != int64(len(now.records))-at {
					t.Fatalf("seed %d: topic %d continues at %d with %d recovered; offset %d is delivered: %t", seed, id, at, recovered, offset, delivered[r])
				}
			}
			for range random.IntN(10) {
				now.records = append(now.records, random.Uint64())
				backups = append(backups, now)
			}
			end := int64(len(now.records))
			for stop := at + random.Int64N(end-at+1); at < stop; at++ {
				delivered[now.records[at]] = true
			}
			all = all.with(bookmark{Name: "in", Topic: now.Topic, Partitions: []progress{{Offset: at, End: end, Lost: end - at}}})
		}
	}
}

func TestOnlyTheNewestBookmarksAreKept(t *testing.T) {
	var all bookmarks
	for id := range byte(50) {
		all = all.with(bookmark{Topic: lineage.Topic{ID: []byte{id}}, Partitions: make([]progress, 1000)})
	}
	if size := len(all.encode()); size > bookmarksBytesMax || size < bookmarksBytesMax/2 || all[len(all)-1].Topic.ID[0] != 49 {
		t.Errorf("%d bookmarks take %d bytes", len(all), size)
	}
}

func TestOmittedRecordsAreReadOnlyInOrder(t *testing.T) {
	original := lineage.Topic{ID: []byte{1}}
	period := original.Restored([]byte{2}, []int64{310}, []int64{320})
	whole := period.Restored([]byte{3}, nil, []int64{320})
	for inPeriod, want := range map[progress][2]int64{
		{Offset: 320}: {320, 0},
		{Offset: 310, End: 320, Lost: 10, Unread: true}: {300, 20},
	} {
		all := bookmarks{
			{Topic: original, Partitions: []progress{{Offset: 300, End: 320, Lost: 20}}},
			{Topic: period, Partitions: []progress{inPeriod}},
		}
		if at, recovered, _ := all.resume(whole, 0); [2]int64{at, recovered} != want {
			t.Errorf("after %+v, got offset %d with %d recovered, want %v", inPeriod, at, recovered, want)
		}
	}
}
