package uplink

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
	"cairn/engine/services/connect/delivery"
	"cairn/engine/services/connect/reader"
	"cairn/engine/services/connectors/uplink/align"
)

var errNoAllowance = errors.New("max.bytes.per.month is reached")

// comparison gives package align access to both clusters. After its first error, it sends no
// further requests.
type comparison struct {
	*runner
	ctx context.Context
	err error
}

// sourceLog and targetLog implement the interfaces of package align for one stream.
type (
	sourceLog struct {
		*comparison
		stream *stream
	}
	targetLog sourceLog
)

func (c *comparison) openTarget(s *stream) align.Target {
	l := targetLog{c, s}
	start := max(l.FirstAt(kafkaclient.Earliest).Offset, 0)
	return align.Target{
		TargetLog: l, Start: start, End: max(l.FirstAt(kafkaclient.Latest).Offset, start),
		Exclusive: l.exclusive() && !peerSharesTarget(c.env, up, s.topic), Untouched: len(c.Former) == 0,
	}
}

func (c *comparison) openSource(s *stream) align.Source {
	l, h := sourceLog{c, s}, s.history
	settings, err := topicSettings(c.ctx, c.source.Client, s.topic.name)
	c.err = cmp.Or(c.err, err)
	start := max(l.FirstAt(kafkaclient.Earliest), h.Floor)
	acked := max(s.At.Offset, start)
	return align.Source{
		SourceLog: l, Start: start, Acked: acked, End: max(acked, min(h.Reached, l.FirstAt(kafkaclient.Latest))),
		Deleted: max(min(start, s.At.Offset)-h.Floor, 0), Written: h.Written, Orphaned: h.Orphaned, Compacted: compacts(settings),
		Remapped: h.Remapped,
	}
}

// planMove returns the move to an offset, or past the expired records that follow it.
func (c *comparison) planMove(s *stream, source align.Source, offset int64) (m move) {
	l, all := sourceLog{c, s}, func(int64, *delivery.Record) bool { return true }
	switch {
	case offset == source.Acked || c.err != nil: // if retention has passed the position, repair counts that
		m.to = s.At
	case offset > source.Acked:
		m.to, m.arrived = l.scan(reader.Stored(source.Acked, -1, s.At.Records), offset, all)
	default:
		cutoff := c.retention.cutoff(c.ctx, s.topic)
		first, expired := l.scan(reader.At(offset), source.Acked, func(_ int64, r *delivery.Record) bool {
			return r.Timestamp >= year1971 && r.Timestamp < cutoff
		})
		end, resent := l.scan(reader.At(first.Offset), source.Acked, all)
		m = move{to: reader.Stored(min(first.Offset, source.Acked), -1, max(s.At.Records-end.Records, 0)), resent: resent, expired: expired}
	}
	return m
}

// FirstAt implements align.SourceLog.
func (l sourceLog) FirstAt(timestamp int64) int64 {
	if l.err != nil {
		return -1
	}
	s := l.stream
	found := &kafkaclient.Lookup{Partition: s.Name, Broker: s.topic.meta.LeaderOf(s.index).Broker, Timestamp: timestamp}
	l.source.Client.ListOffsets(l.ctx, []*kafkaclient.Lookup{found}, true)
	l.err = found.Err
	return found.Offset
}

// Records implements align.SourceLog.
func (l sourceLog) Records(from, to int64) iter.Seq[align.Record] {
	return func(yield func(align.Record) bool) {
		l.scan(reader.At(from), to, func(offset int64, r *delivery.Record) bool { return yield(fingerprintOf(l.seed, r).at(offset)) })
	}
}

// scan visits the records to copy, until one is refused. It returns how far it got, and their number.
func (l sourceLog) scan(at reader.Position, end int64, visit func(int64, *delivery.Record) bool) (_ reader.Position, visited int64) {
	more := true
	q := visiting(end, func(offset int64, r *delivery.Record) bool {
		more = visit(offset, r)
		return more
	})
	for more && at.Offset < end && l.err == nil {
		p, err := l.build(l.ctx, l.stream, at, q)
		switch {
		case err != nil:
			l.err = err
		case more && p.to.Offset == at.Offset:
			l.err = kafkaclient.ErrOmitted
		default:
			at, visited = p.to, visited+p.visited
		}
	}
	return at, visited
}

// exclusive reports whether the target topic is this site's alone.
func (l targetLog) exclusive() bool {
	return exclusive(l.env.Config) && !slices.Contains(l.sender.Shared, l.stream.topic.target)
}

// FirstAt implements align.TargetLog.
func (l targetLog) FirstAt(timestamp int64) align.Record {
	if l.err == nil {
		found := l.target.listOffset(l.ctx, l.stream, timestamp)
		if found.Err == nil {
			return align.Record{Offset: found.Offset, Timestamp: found.Found}
		}
		if timestamp < 0 || !delivery.Withheld(found.Err) {
			l.err = found.Err
		}
	}
	return align.Record{Offset: -1, Timestamp: -1}
}

// Read implements align.TargetLog.
func (l targetLog) Read(offset int64, bytes int) (p align.Page) {
	l.account()
	if l.allowance() == 0 {
		l.err = cmp.Or(l.err, errNoAllowance)
	}
	if l.err != nil {
		return p
	}
	data, err := l.target.Read(l.ctx, l.stream.destination().Partition, offset, min(bytes, l.requestBytes), nil)
	if err != nil {
		if !l.stream.cannotRead(err) {
			l.err = err
		}
		return p
	}
	c := copies{seed: l.seed, clusters: append(slices.Clone(l.Former), l.env.ClusterID), anyCluster: true, exclusive: l.exclusive(), next: offset}
	c.read(&l.builder.streamer, data, l.builder.recordBytesMax+1<<10)
	first, err := batch.Parse(data)
	p = align.Page{Next: c.next, Bytes: len(data), Produced: err == nil && first.HasProducerID()}
	for _, have := range c.list {
		p.Copies, p.Stamped = append(p.Copies, have.at(have.offset)), p.Stamped || have.stamped
	}
	return p
}

func (f fingerprint) at(offset int64) align.Record {
	return align.Record{Offset: offset, Timestamp: f.timestamp, Content: f.content}
}
