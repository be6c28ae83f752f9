package recordfile

import (
	"io"

	"cairn/engine/api/recordfmt"
)

// isExport reports whether the first JSON value has all the fields that an export always has.
func isExport(t text) bool {
	if !startOfJSON().Match(t.head) {
		return false
	}
	found := false
	_ = eachJSONValue(t.reader(nil), func(r Record) error { // File.Each reports any error
		found = recordfmt.Detect(r.Value)
		return io.EOF
	})
	return found
}

func eachExported(r io.Reader, yield func(Record) error) error {
	return eachJSONValue(r, func(text Record) error {
		e, err := recordfmt.Unmarshal(text.Value)
		if err != nil {
			return errorAt(text.Line, "invalid exported record: %v; to produce the JSON itself as the value, use --input-format json", err)
		}
		record := Record{Line: text.Line, Partition: e.Partition, Timestamp: e.Timestamp, Key: e.Key, Value: e.Value}
		for _, h := range e.Headers {
			record.Headers = append(record.Headers, Header(h))
		}
		return yield(record)
	})
}
