package syslog

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/internal/services/logline"
)

// assembler turns the pieces of one sender into records. The parts of a split message share its
// fields.
type assembler struct {
	parser *parser
	peer   string
	fields fields
	part   int // of the current message; 0 if it is not split
}

// record returns a record that shares no memory with the piece.
func (a *assembler) record(p piece) *kgo.Record {
	if p.first {
		a.fields, a.part = a.parser.parse(p.data), 0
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
	}
	if f.priority >= 0 {
		all[1][1], all[2][1] = logline.Level(f.priority%8).String(), logline.FacilityName(f.priority/8)
	}
	headers := append(all[:], f.data...)
	size, count := len(p.data), 0
	for _, h := range headers {
		size, count = size+len(h[1]), count+min(len(h[1]), 1)
	}
	// One allocation holds the value and all headers.
	memory := append(make([]byte, 0, size), p.data...)
	r := &kgo.Record{Value: memory[:len(p.data):len(p.data)], Headers: make([]kgo.RecordHeader, 0, count)}
	for _, h := range headers {
		if h[1] != "" {
			memory = append(memory, h[1]...)
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h[0], Value: memory[len(memory)-len(h[1]):]})
		}
	}
	r.Key = r.Headers[0].Value
	return r
}

func positive(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}
