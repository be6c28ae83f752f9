package node

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/platform/timetest"
)

// 100 jobs of 200 bytes from one large batch transfer less than that batch, with every codec.
func TestAJobTransfersItsOwnRecord(t *testing.T) {
	timetest.Run(t, "codecs", func(t *testing.T) {
		n, _ := configured(t, nil)
		m := newShareMember(t, n, "a")
		m.configure("share.auto.offset.reset=earliest")
		m.want(m.beat(0), "<nil>")
		random := rand.NewChaCha8([32]byte{})
		for _, codec := range []kgo.CompressionCodec{
			kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
		} {
			producer := kafkaClient(t, n, kgo.ProducerBatchCompression(codec), kgo.ManualFlushing())
			jobs := make([]*kgo.Record, 1000)
			for i := range jobs {
				var half [75]byte
				random.Read(half[:])
				jobs[i] = &kgo.Record{Topic: "t", Value: bytes.Repeat(base64.StdEncoding.AppendEncode(nil, half[:]), 2)}
				producer.Produce(inTime(t), jobs[i], nil)
			}
			m.want(producer.Flush(inTime(t)), "<nil>")
			transferred := 0
			for _, job := range jobs[:100] {
				records, size := m.fetchRecords(1)
				if len(records) != 1 || records[0].Offset != job.Offset || !bytes.Equal(records[0].Value, job.Value) {
					t.Fatalf("%v: got %d records for offset %d", codec, len(records), job.Offset)
				}
				transferred += size
				m.want(m.acknowledge(job.Offset, job.Offset, shareAccept), "<nil>")
			}
			whole, batchBytes := m.fetchRecords(900)
			if len(whole) != len(jobs) || transferred > batchBytes {
				t.Errorf("%v: 100 jobs took %d bytes, and the batch of %d has %d", codec, transferred, len(whole), batchBytes)
			}
			m.want(m.acknowledge(jobs[100].Offset, jobs[999].Offset, shareAccept), "<nil>")
		}
	})
}

// fetchRecords returns all records in a response, and its size.
func (m *shareMember) fetchRecords(limit int32) ([]*kgo.Record, int) {
	req := m.fetchRequest()
	req.MaxRecords, req.MaxWaitMillis = limit, 5000
	resp := m.request(req).(*kmsg.ShareFetchResponse)
	raw := kmsg.FetchResponseTopicPartition{RecordBatches: resp.Topics[0].Partitions[0].Records}
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &raw, decompressor{}, nil)
	m.want(decoded.Err, "<nil>")
	return decoded.Records, len(resp.AppendTo(nil))
}

// decompressor closes its zstd decoder at once. franz-go's own closes it in a finalizer, which runs
// outside the test's virtual time, and then panics.
type decompressor struct{}

func (decompressor) Decompress(data []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec != kgo.CodecZstd {
		return kgo.DefaultDecompressor().Decompress(data, codec)
	}
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.DecodeAll(data, nil)
}
