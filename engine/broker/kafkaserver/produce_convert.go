package kafkaserver

import (
	"errors"

	"cairn/engine/kafka/batch"
)

// batchVersion is the first Produce version that must carry a record batch (KIP-98).
const batchVersion = 3

var errConversionMemory = errors.New("no memory is free for the converted batch")

// topicCodecs maps the values of compression.type, except "producer".
var topicCodecs = map[string]batch.Codec{"uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd}

// convertMessageSet replaces the message set of an old producer with a batch.
func (a *produceAppend) convertMessageSet() error {
	if a.p.r.version >= batchVersion || !batch.IsMessageSet(a.Batch) {
		return nil
	}
	return a.convert(func(o *batch.Opener, r *batch.Rebuilder) ([]byte, error) {
		return r.FromMessageSet(o, a.Batch, a.p.s.limits.OpenBatchBytesMax)
	})
}

// recompress gives a valid batch the codec of its topic. Every consumer can read the batch as it was sent,
// so a limit is no reason to refuse it.
func (a *produceAppend) recompress() error {
	codec, ok := topicCodecs[a.topic.Settings.Compression]
	if !ok {
		return nil
	}
	h, err := batch.Parse(a.Batch)
	if err != nil || h.Attributes.Codec() == codec {
		return err
	}
	err = a.convert(func(o *batch.Opener, r *batch.Rebuilder) ([]byte, error) {
		records, err := o.Records(&h, a.Batch, a.p.s.limits.OpenBatchBytesMax)
		if err == nil && h.Attributes.Codec() != batch.None {
			_, err = batch.CheckRecords(&h, records)
		}
		if err != nil {
			return nil, err
		}
		return r.Recompress(h, records, codec)
	})
	if errors.Is(err, batch.ErrTooLarge) || errors.Is(err, errConversionMemory) {
		return nil
	}
	return err
}

// convert replaces the batch with the result of f, and charges that to the request. The converted batches
// of a request may together be twice as large as the largest request.
func (a *produceAppend) convert(f func(*batch.Opener, *batch.Rebuilder) ([]byte, error)) error {
	p, set := a.p, a.topic.Settings
	opener := <-p.s.openers
	rebuilder, _ := p.s.rebuilders.Get().(*batch.Rebuilder)
	b, err := f(opener, rebuilder)
	p.s.rebuilders.Put(rebuilder)
	p.s.openers <- opener
	if err != nil {
		return err
	}
	if len(b) > min(int(set.MaxMessageBytes), int(set.SegmentBytes), p.s.limits.FrameBytesMax, 2*p.s.limits.FrameBytesMax-p.converted) {
		return batch.ErrTooLarge
	}
	if len(b) <= len(a.Batch) { // the usual case needs no more memory
		a.Batch = append(a.Batch[:0], b...)
		return nil
	}
	if _, ok := p.r.conn.takeDecoded(int64(cap(b))); !ok {
		return errConversionMemory
	}
	a.Batch, p.converted, p.r.cost = b, p.converted+len(b), p.r.cost+int64(cap(b))
	return nil
}
