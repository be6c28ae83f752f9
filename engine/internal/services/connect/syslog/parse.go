package syslog

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	gosyslog "github.com/leodido/go-syslog/v4"
	"github.com/leodido/go-syslog/v4/ciscoios"
	"github.com/leodido/go-syslog/v4/rfc3164"
	"github.com/leodido/go-syslog/v4/rfc5424"

	"cairn/engine/limits"
)

// fields are what a message's header says. An unknown field is empty.
type fields struct {
	priority              int // -1 if there is none
	host, app, pid, msgID string
	time                  string
	data                  [][2]string // structured data: "sd.ID.NAME" and its value
	textStart             int
}

// parser reads the headers of RFC 5424, and those that senders write in the name of RFC 3164. It
// never fails: what it does not understand is the message's text. It is not safe for concurrent use.
type parser struct {
	modern, bsd, cisco gosyslog.Machine
	scratch            []byte
}

func newParser() *parser {
	bsd := []gosyslog.MachineOption{rfc3164.WithRFC3339(), rfc3164.WithSecondFractions(), rfc3164.WithLenientDay()}
	return &parser{
		modern: rfc5424.NewMachine(rfc5424.WithBestEffort()),
		bsd:    rfc3164.NewMachine(bsd...),
		cisco:  rfc3164.NewMachine(append(bsd, rfc3164.WithCiscoIOSComponents(ciscoios.All))...),
	}
}

const (
	priorityMax = 191
	// bsdHeaderBytes is how much of a message the parser of RFC 3164 sees.
	bsdHeaderBytes = 400
)

func (p *parser) parse(message []byte) fields {
	f := fields{priority: -1}
	if len(message) < len("<0>") || message[0] != '<' {
		return f
	}
	priority, digits := number(message[1:])
	if digits == 0 || digits > 3 || priority > priorityMax || !bytes.HasPrefix(message[1+digits:], []byte(">")) {
		return f
	}
	f.priority, f.textStart = priority, digits+2
	rest := message[f.textStart:]
	switch {
	case bytes.HasPrefix(rest, []byte("1 ")) && p.parseModern(&f, message):
	case parseCommon(&f, rest) || p.parseBSD(&f, p.bsd, "<0>", rest):
	case len(rest) > 0 && rest[0] >= '0' && rest[0] <= ':' && p.parseBSD(&f, p.cisco, "<0>", rest):
	case p.parseBSD(&f, p.bsd, "<0>Jan  1 00:00:00 - ", rest): // small devices send only a tag
		f.time = ""
	}
	return f
}

func (p *parser) parseModern(f *fields, message []byte) bool {
	m, err := p.parse5424(message)
	stamp := ""
	if m.Timestamp != nil {
		stamp = m.Timestamp.Format(time.RFC3339Nano)
	} else if err != nil && m.Hostname == nil {
		// Senders write nanoseconds, or omit the zone. That must not hide the other fields.
		text, rest, _ := bytes.Cut(message[f.textStart+len("1 "):], []byte(" "))
		if len(text) < len(time.DateTime) || len(text) > len(time.RFC3339Nano) || text[len("2006")] != '-' {
			return false
		}
		stamp = strings.ToValidUTF8(string(text), "?")
		m, err = p.parse5424(append([]byte("<0>1 - "), rest...))
	}
	if err != nil && m.Hostname == nil {
		return false
	}
	f.time, f.host, f.app, f.pid, f.msgID = stamp, text(m.Hostname), text(m.Appname), text(m.ProcID), text(m.MsgID)
	if err == nil {
		f.textStart = len(message) - len(strings.TrimPrefix(text(m.Message), "\ufeff"))
	}
	if m.StructuredData != nil {
		f.data = flatten(*m.StructuredData)
	}
	return true
}

// parse5424 returns the fields before the first error.
func (p *parser) parse5424(message []byte) (*rfc5424.SyslogMessage, error) {
	parsed, err := p.modern.Parse(message)
	if m, ok := parsed.(*rfc5424.SyslogMessage); ok && m != nil {
		return m, err
	}
	return &rfc5424.SyslogMessage{}, err
}

// flatten leaves out what exceeds the limits. The record's value still has it.
func flatten(elements map[string]map[string]string) (data [][2]string) {
	for _, id := range slices.Sorted(maps.Keys(elements)) {
		for _, name := range slices.Sorted(maps.Keys(elements[id])) {
			if value := elements[id][name]; len(data) < limits.LogFieldsMax && len(value) <= limits.LogFieldBytes {
				data = append(data, [2]string{"sd." + id + "." + name, value})
			}
		}
	}
	return data
}

// parseBSD parses the text after the priority, with a prefix that stands for what precedes it. The
// library rejects a whole message for one control character, so it gets a cleaned copy of the start.
func (p *parser) parseBSD(f *fields, machine gosyslog.Machine, prefix string, rest []byte) bool {
	rest = rest[:min(len(rest), bsdHeaderBytes)]
	b := append(append(p.scratch[:0], prefix...), rest...)
	for i, c := range b {
		if c < ' ' || c == 0x7f {
			b[i] = 0x80 // allowed only in the text
		}
	}
	b = append(b, '.') // the library also rejects an empty text
	p.scratch = b
	parsed, err := machine.Parse(b)
	m, ok := parsed.(*rfc3164.SyslogMessage)
	if err != nil || !ok || m.Timestamp == nil {
		return false
	}
	if f.time, f.host = m.Timestamp.Format(time.RFC3339Nano), text(m.Hostname); m.Timestamp.Year() == 0 {
		f.time = m.Timestamp.Format("Jan _2 15:04:05.999999") // the sender has given no year and no zone
	}
	// The library also reports a tag for text that only begins like one, such as "a[1] b".
	start := len(b) - len(text(m.Message))
	if m.Appname != nil && bytes.HasSuffix(b[:start], []byte(": ")) {
		f.app, f.pid = *m.Appname, text(m.ProcID)
		if strings.ContainsFunc(f.pid, func(r rune) bool { return r < '!' || r > '~' }) {
			f.pid = ""
		}
	} else {
		start = bytes.LastIndexByte(b[:start], ' ') + 1
	}
	f.textStart += min(max(start-len(prefix), 0), len(rest))
	return true
}

func text(field *string) string {
	if field == nil {
		return ""
	}
	return *field
}
