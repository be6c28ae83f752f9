package records

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/api"
	"cairn/platform/plaintext"
)

// print writes entries in the format that the flags select.
func (r *logReader) print(entries []api.LogEntry) (err error) {
	p := r.records
	if len(entries) > 0 && p.formatter == nil && !p.out.JSON {
		cli.NoteZone(r.command)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		switch e := &entries[i]; {
		case p.formatter != nil:
			err = p.print(&kgo.FetchPartition{Partition: e.Partition}, logRecord(r.topic, e))
		case p.out.JSON:
			err = p.out.Object(logObject(e))
		default:
			_, err = p.buffer.Write(appendLogLine(p.buffer.AvailableBuffer(), e, r.zone))
		}
	}
	return cmp.Or(err, p.flush())
}

// appendLogLine formats an entry for people. It is escaped for pipes too, since these usually end in
// a terminal. Further lines of a message are indented, so that they cannot pass for entries.
func appendLogLine(line []byte, e *api.LogEntry, zone *time.Location) []byte {
	source := cmp.Or(e.App, e.Fields["unit"])
	if file := e.Fields["file"]; source == "" && file != "" {
		source = path.Base(file)
	}
	if e.PID != "" {
		source += "[" + e.PID + "]"
	}
	line = time.UnixMilli(int64(e.TimestampMs)).In(zone).AppendFormat(line, "2006-01-02 15:04:05.000")
	for _, name := range [...]string{e.Host, e.Severity, source} {
		line = append(append(line, ' '), plaintext.EscapeName(cmp.Or(name, "-"))...)
	}
	return append(append(append(line, ": "...), logMessage(e)...), '\n')
}

// logMessage returns an entry's message as appendLogLine describes it.
func logMessage(e *api.LogEntry) string {
	message := strings.TrimPrefix(strings.TrimRight(strings.ReplaceAll(textOf(&e.Message), "\r\n", "\n"), "\r\n\x00"), "\ufeff")
	if e.Unreadable != "" {
		message = "(" + e.Unreadable + ")"
	}
	return strings.ReplaceAll(plaintext.EscapeText(message), "\n", "\n    ")
}

func textOf(b *api.Bytes) string {
	if b.Text != nil {
		return *b.Text
	}
	return string(cli.BytesOf(b))
}

// logRecord presents an entry to the layout in --format. Its text is escaped as in appendLogLine.
func logRecord(topic string, e *api.LogEntry) *kgo.Record {
	record := &kgo.Record{
		Topic: topic, Partition: e.Partition, Offset: int64(e.Offset), Timestamp: time.UnixMilli(int64(e.TimestampMs)),
		Key: []byte(plaintext.EscapeName(e.Host)), Value: []byte(logMessage(e)),
	}
	add := func(key, value string) {
		if value != "" {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: plaintext.EscapeName(key), Value: []byte(plaintext.EscapeName(value))})
		}
	}
	add("severity", e.Severity)
	add("app", e.App)
	add("pid", e.PID)
	for _, key := range slices.Sorted(maps.Keys(e.Fields)) {
		add(key, e.Fields[key])
	}
	return record
}

func logObject(e *api.LogEntry) map[string]any {
	o := map[string]any{
		"time": time.UnixMilli(int64(e.TimestampMs)).UTC().Format("2006-01-02T15:04:05.000Z"), "partition": e.Partition, "offset": int64(e.Offset), "message": textOf(&e.Message),
	}
	for name, value := range map[string]string{"host": e.Host, "severity": e.Severity, "app": e.App, "pid": e.PID, "unreadable": e.Unreadable} {
		if value != "" {
			o[name] = value
		}
	}
	if len(e.Fields) > 0 {
		o["fields"] = e.Fields
	}
	return o
}
