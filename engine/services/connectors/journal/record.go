package journal

import (
	"encoding/json"
	"slices"
	"strconv"

	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/logline"
	"cairn/engine/services/connect/delivery"
)

// position is a place in one boot. The zero value is its start.
type position struct {
	// Cursor names the last entry that was read.
	Cursor string `json:"cursor,omitempty"`
	// Parts is the number of that entry's records that were written, or 0 for all.
	Parts int `json:"parts,omitempty"`
	// ByBoot is false in the position of an older release, which stands for all boots.
	ByBoot bool `json:"by_boot,omitempty"`
}

func positionAfter(cursor string) position { return position{Cursor: cursor, ByBoot: true} }

func (p position) encode() []byte {
	encoded, _ := json.Marshal(p) // this type always encodes
	return encoded
}

// record is a record with the position after it.
type record struct {
	delivery.Record
	after     position
	truncated bool // it is the last part of a message whose end is missing
}

func (r *record) size() int {
	n := len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}

// headerOf returns the common header that a field of the journal can supply, or "".
func headerOf(name string) string {
	switch name {
	case "_HOSTNAME":
		return logline.Host
	case "PRIORITY":
		return logline.Severity
	case "SYSLOG_FACILITY":
		return logline.Facility
	case "SYSLOG_IDENTIFIER":
		return logline.App
	case "_PID":
		return logline.PID
	case "_SYSTEMD_UNIT":
		return logline.Unit
	}
	return ""
}

// converter turns entries into records. It is pure.
type converter struct {
	host    []byte   // for entries that name none
	trusted []string // the fields with an underscore to keep; "*" for all
}

func (c converter) headers(e *entry) (host []byte, headers []batch.HeaderField) {
	for _, f := range e.fields {
		key, value := headerOf(f.name), f.value
		switch n, err := strconv.Atoi(string(value[:min(len(value), 4)])); {
		case key == logline.Severity && err == nil && n >= 0 && n <= int(logline.Debug):
			value = []byte(logline.Level(n).String())
		case key == logline.Facility && err == nil:
			value = []byte(logline.FacilityName(n))
		case key == logline.Severity:
			key = ""
		case key == logline.Host:
			host = value
		}
		if key == "" {
			if f.name[0] == '_' && !slices.Contains(c.trusted, f.name) && !slices.Contains(c.trusted, "*") {
				continue
			}
			key = "journal." + f.name
		}
		headers = append(headers, batch.HeaderField{Key: key, Value: value})
	}
	if host == nil {
		host, headers = c.host, append(headers, batch.HeaderField{Key: logline.Host, Value: c.host})
	}
	if command := e.get("_COMM"); command != nil && e.get("SYSLOG_IDENTIFIER") == nil {
		headers = append(headers, batch.HeaderField{Key: logline.App, Value: command})
	}
	if e.messageSize > int64(len(e.message)) {
		headers = append(headers, batch.HeaderField{Key: logline.Truncated, Value: strconv.AppendInt(nil, e.messageSize, 10)})
	}
	return host, headers
}

// records returns an entry's records: one, or the parts of an oversized message.
func (c converter) records(e *entry) (list []record) {
	host, headers := c.headers(e)
	micros, _ := strconv.ParseInt(string(e.get("__REALTIME_TIMESTAMP")), 10, 64)
	cursor, rest := string(e.get("__CURSOR")), e.message
	if rest == nil {
		rest = []byte{} // a null value would be a tombstone
	}
	for part := 1; part == 1 || len(rest) > 0; part++ {
		r := record{delivery.Record{Timestamp: max(micros/1000, 0), Key: host, Value: rest, Headers: headers}, positionAfter(cursor), false}
		if len(rest) > limits.LogEntryBytes {
			r.Value, r.after.Parts = rest[:logline.Cut(rest, limits.LogEntryBytes)], part
		}
		if len(e.message) > limits.LogEntryBytes {
			r.Headers = append(slices.Clip(headers), batch.HeaderField{Key: logline.Part, Value: strconv.AppendInt(nil, int64(part), 10)})
		}
		list, rest = append(list, r), rest[len(r.Value):]
	}
	list[len(list)-1].truncated = e.messageSize > int64(len(e.message))
	return list
}
