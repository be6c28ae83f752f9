package keyindex

import (
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// cairn's own writers use this partitioner of franz-go, which follows Java's.
func TestKeysBelongWhereClientsPutThem(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	client := kgo.StickyKeyPartitioner(nil).ForTopic("t")
	for i := range 2000 {
		key, partitions := make([]byte, i%41), 1+i%97
		_, _ = source.Read(key)
		if got, want := partitionOf(key, int32(partitions)), client.Partition(&kgo.Record{Key: key}, partitions); int(got) != want {
			t.Fatalf("key %x is in partition %d of %d, want %d", key, got, partitions, want)
		}
	}
}
