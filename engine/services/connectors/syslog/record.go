package syslog

import (
	"cmp"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/servicekit/logline"
)

// reusedBytesMax is the largest buffer that is kept for another record.
const reusedBytesMax = 1024

// envelope is a record with the memory of its value and headers. Once the record is durable, the
// envelope is reused, which spares the garbage collector most of its work.
type envelope struct {
	kgo.Record
	memory []byte
	// done is the producer's callback. It calls then, unless that is nil.
	done, then func(error)
}

func newEnvelope(pool *sync.Pool) *envelope {
	e, _ := pool.Get().(*envelope)
	if e != nil {
		return e
	}
	e = &envelope{}
	e.done = func(err error) {
		if e.then != nil {
			e.then(err)
		}
		if e.then = nil; err == nil && cap(e.memory) <= reusedBytesMax {
			pool.Put(e)
		}
	}
	return e
}

// assembler turns the pieces of one sender into records. The parts of a split message share its
// fields.
type assembler struct {
	parser *parser
	pool   *sync.Pool // of envelopes
	peer   string
	fields fields
	part   int // of the current message; 0 if it is not split
	size   int // of the current message so far
}

// record returns a record that shares no memory with the piece.
func (a *assembler) record(p piece) *envelope {
	if p.first {
		a.fields, a.part, a.size = a.parser.parse(p.data), 0, 0
	} else {
		a.fields.textStart, a.fields.data = 0, nil
	}
	if !p.first || !p.last {
		a.part++
	}
	f := &a.fields
	all := [...][2]string{
		{logline.Host, cmp.Or(f.host, a.peer)}, {logline.Severity}, {logline.Facility}, {logline.App, f.app}, {logline.PID, f.pid},
		{logline.MsgID, f.msgID}, {logline.Time, f.time}, {logline.Peer, a.peer}, {logline.TextStart, positive(f.textStart)}, {logline.Part, positive(a.part)},
		{logline.Truncated},
	}
	if a.size += len(p.data); p.missing > 0 {
		all[len(all)-1][1] = positive(a.size + p.missing)
	}
	if f.priority >= 0 {
		all[1][1], all[2][1] = logline.Level(f.priority%8).String(), logline.FacilityName(f.priority/8)
	}
	headers, size := append(all[:], f.data...), len(p.data)
	for _, h := range headers {
		size += len(h[1])
	}
	e := newEnvelope(a.pool)
	memory := append(slices.Grow(e.memory[:0], max(size, 1)), p.data...)
	e.Record = kgo.Record{Value: memory[:len(p.data):len(p.data)], Headers: slices.Grow(e.Headers[:0], len(headers))}
	for _, h := range headers {
		if h[1] != "" {
			memory = append(memory, h[1]...)
			e.Headers = append(e.Headers, kgo.RecordHeader{Key: h[0], Value: memory[len(memory)-len(h[1]):]})
		}
	}
	e.Key, e.memory = e.Headers[0].Value, memory
	return e
}

func positive(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}
