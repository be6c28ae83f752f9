package uplink

import (
	"bytes"
	"hash/maphash"
	"slices"
	"strconv"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/delivery"
)

// fingerprint identifies a record, whatever a link has changed in it.
type fingerprint struct {
	content   uint64
	timestamp int64
}

func fingerprintOf(seed maphash.Seed, r *delivery.Record) fingerprint {
	var h maphash.Hash
	h.SetSeed(seed)
	add := func(field []byte) {
		maphash.WriteComparable(&h, field == nil)
		maphash.WriteComparable(&h, maphash.Bytes(seed, field))
	}
	add(r.Key)
	add(r.Value)
	timestamp := r.Timestamp
	for _, field := range r.Headers {
		switch field.Key {
		case pathHeader:
		case timestampHeader:
			timestamp, _ = strconv.ParseInt(string(field.Value), 10, 64) // invalid in both or in neither
		default:
			maphash.WriteComparable(&h, field.Key)
			add(field.Value)
		}
	}
	return fingerprint{h.Sum64(), timestamp}
}

// copied is a record of the target that a link has brought from the source cluster.
type copied struct {
	fingerprint
	offset int64
	// foreign is copies.foreign before this record.
	foreign int64
	// stamped means that the target has replaced the timestamp (LogAppendTime).
	stamped bool
}

// copies is a range of a target partition. Its methods are pure.
type copies struct {
	seed maphash.Seed
	// clusters has the IDs of the source cluster. Of these, only the last one can match: before an
	// earlier restore, the same offsets had other records.
	clusters []string
	// anyCluster lets the copies from all of them match.
	anyCluster bool
	// exclusive means that the topic is this site's alone. A copy from an unknown cluster may then be
	// from another restore of the same backup, so it does not count as foreign. It matches only with
	// its own timestamp, because that cluster has also sent new records.
	exclusive bool
	// merged means that several source partitions write here. Only a record with a key and its own
	// timestamp is then told from an equal one of another partition.
	merged bool
	// only, if not nil, selects the records that matter.
	only func(*delivery.Record) bool

	list []copied
	// next is the end of the range. foreign counts the records of other producers since the last
	// record that take has found, and taken is the offset after that record.
	next, foreign, taken int64
	base                 int64 // copied.foreign of that record
}

// read extends the range by fetched batches, up to the first one that cannot be decoded.
func (c *copies) read(streamer *batch.Streamer, data []byte, recordBytesMax int) {
	opened := 0
	for scan := batch.Scan(data); scan.Next() && batch.VerifyCRC(scan.Bytes()) == nil; {
		h := scan.Header()
		if h.Attributes.Transactional() { // no link writes transactions
			c.foreign += max(h.NextOffset()-max(c.next, h.BaseOffset), 0)
		} else if h.Count > 0 && streamer.Walk(h, scan.Bytes(), recordBytesMax, func(r *batch.Record, omitted int) error {
			headers := headersOf(r)
			if opened += max(omitted, sizeOf(r, headers)); opened > limits.UplinkSourceOpenBytesMax || len(c.list) == limits.UplinkComparedRecordsMax {
				return errStop
			}
			if offset := h.BaseOffset + int64(r.OffsetDelta); offset >= c.next && omitted == 0 {
				c.add(offset, &delivery.Record{Timestamp: r.Timestamp(h), Key: r.Key, Value: r.Value, Headers: headers}, h.Attributes.LogAppendTime())
			}
			return nil
		}) != nil {
			return
		}
		c.next = max(c.next, h.NextOffset())
	}
}

func (c *copies) add(offset int64, r *delivery.Record, stamped bool) {
	if c.next = offset + 1; c.only != nil && !c.only(r) {
		return
	}
	origin := copiedFrom(r)
	switch i := slices.Index(c.clusters, origin); {
	case origin == "", i < 0 && !c.exclusive:
		c.foreign++
	case i >= 0 && (c.anyCluster || i == len(c.clusters)-1), i < 0 && !stamped:
		c.list = append(c.list, copied{fingerprintOf(c.seed, r), offset, c.foreign, stamped})
	}
}

// inPlace reports whether a copy without its own timestamp is where the next record must be. Values
// repeat, so it must not follow a hole. At the partition's start, it may be from a deleted source topic.
func (c *copies) inPlace(have copied, want fingerprint) bool {
	return !c.merged && have.offset-c.taken == have.foreign-c.base && (c.taken > 0 || have.timestamp >= want.timestamp)
}

// take reports whether the range has a copy of the source's next record, and moves past that copy.
func (c *copies) take(r *delivery.Record) bool {
	want := fingerprintOf(c.seed, r)
	i := slices.IndexFunc(c.list, func(have copied) bool {
		return have.fingerprint == want || have.content == want.content && have.stamped && c.inPlace(have, want)
	})
	if i < 0 || c.merged && r.Key == nil {
		return false
	}
	found := c.list[i]
	c.list, c.taken, c.foreign, c.base = c.list[i+1:], found.offset+1, c.foreign-(found.foreign-c.base), found.foreign
	return true
}

// copiedFrom returns the cluster from which a link has last copied a record, or "".
func copiedFrom(r *delivery.Record) (cluster string) {
	for _, h := range r.Headers {
		if h.Key == pathHeader {
			cluster = string(h.Value[bytes.LastIndexByte(h.Value, ' ')+1:])
		}
	}
	return cluster
}
