package syslog

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	gosyslog "github.com/leodido/go-syslog/v4"
	"github.com/leodido/go-syslog/v4/rfc5424"

	"cairn/engine/base/limits"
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
type parser struct{ modern gosyslog.Machine }

func newParser() *parser { return &parser{rfc5424.NewMachine(rfc5424.WithBestEffort())} }

const priorityMax = 191

func (p *parser) parse(message []byte) fields {
	f := fields{priority: -1}
	if len(message) < len("<0>") || message[0] != '<' {
		return parseLegacy(f, message)
	}
	priority, digits := number(message[1:])
	if digits == 0 || digits > 3 || priority > priorityMax || !bytes.HasPrefix(message[1+digits:], []byte(">")) {
		return f
	}
	f.priority, f.textStart = priority, digits+2
	rest := message[f.textStart:]
	if bytes.HasPrefix(rest, []byte("1 ")) && p.parseModern(&f, message) || parseCommon(&f, rest) {
		return f
	}
	return parseLegacy(f, rest)
}

// parseLegacy takes a copy of the fields, so that those of the other formats stay on the stack.
func parseLegacy(f fields, rest []byte) fields {
	legacy().parse(&f, rest)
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
		if f.app == "" { // network devices name it in the text
			inner := parseLegacy(fields{priority: -1}, message[f.textStart:])
			f.host, f.app = cmp.Or(f.host, inner.host), inner.app
		}
	} else if inner := parseLegacy(fields{priority: f.priority, textStart: f.textStart}, message[f.textStart:]); inner.app != "" {
		*f = inner // only the version is that of RFC 5424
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

func text(field *string) string {
	if field == nil {
		return ""
	}
	return *field
}
