package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/tidwall/gjson"
)

const jsonSpace = " \t\r\n"

// detectJSON tells JSON Lines from other JSON. A file that consists of one array holds a record per
// element, even if the array is on a single line.
func detectJSON(head []byte) Format {
	first, rest, _ := bytes.Cut(bytes.TrimSpace(head), []byte("\n"))
	if json.Valid(first) && (len(rest) > 0 || first[0] != '[') {
		return JSONLines
	}
	return JSON
}

func eachJSONLine(r io.Reader, yield func(Record) error) error {
	return eachLine(r, func(record Record) error { return yieldCompact(record, yield) })
}

// yieldCompact validates a JSON value, and removes the white space between its tokens. Numbers keep
// every digit, and fields keep their order.
func yieldCompact(r Record, yield func(Record) error) error {
	if !utf8.Valid(r.Value) {
		return errStreamEncoding(r.Line) // Open has verified a file
	}
	compact := bytes.NewBuffer(make([]byte, 0, len(r.Value)))
	if err := json.Compact(compact, r.Value); err != nil {
		return errorAt(r.Line, "invalid JSON: %v", err)
	}
	r.Value = compact.Bytes()
	return yield(r)
}

// jsonReader reads JSON values one at a time.
type jsonReader struct {
	window  *window
	decoder *json.Decoder
}

// eachJSONValue yields the elements of an array, or else a sequence of values as jq prints them.
func eachJSONValue(r io.Reader, yield func(Record) error) error {
	w := &window{r: r, line: 1, bytesMax: TextBytesMax}
	j := jsonReader{w, json.NewDecoder(w)}
	array := j.decoder.More() && w.pending[w.skip(jsonSpace)] == '['
	if array {
		_, _ = j.decoder.Token() // the bracket, which is already buffered
		w.consume(j.decoder.InputOffset())
	}
	for !array || j.decoder.More() {
		var value json.RawMessage
		if err := j.decoder.Decode(&value); err == io.EOF && !array {
			return nil
		} else if err != nil {
			return j.explain(err)
		}
		line := w.lineAt(w.skip(jsonSpace + ","))
		w.consume(j.decoder.InputOffset())
		var err error
		if record := (Record{Line: line, Value: value}); hasSpace(value) || !utf8.Valid(value) {
			err = yieldCompact(record, yield)
		} else {
			err = yield(record) // the decoder has validated it
		}
		if err != nil {
			return err
		}
	}
	return j.endArray()
}

// hasSpace is like bytes.ContainsAny with jsonSpace, which does not use vector instructions.
func hasSpace(text []byte) bool {
	for i := range len(jsonSpace) {
		if bytes.IndexByte(text, jsonSpace[i]) >= 0 {
			return true
		}
	}
	return false
}

func (j jsonReader) endArray() error {
	w := j.window
	if _, err := j.decoder.Token(); err != nil {
		return j.explain(err)
	}
	w.consume(j.decoder.InputOffset())
	_, err := j.decoder.Token()
	if next := w.skip(jsonSpace); next < len(w.pending) {
		return errorAt(w.lineAt(next), "text follows the end of the JSON array; if each line is a record, use --input-format jsonl")
	} else if err != io.EOF {
		return j.explain(err)
	}
	return nil
}

// explain adds the line to an error of the decoder.
func (j jsonReader) explain(err error) error {
	w := j.window
	start := w.skip(jsonSpace + ",")
	switch {
	case errors.Is(err, errTooLong):
		return errorAt(w.lineAt(start), "the JSON value is longer than the limit of %d MiB; each record must be a line, or an element of a top-level array", TextBytesMax>>20)
	case err == io.EOF || err == io.ErrUnexpectedEOF || err.Error() == "unexpected end of JSON input":
		return errorAt(w.lineAt(start), "invalid JSON: the input ends before the closing bracket, brace or quote")
	case !errors.As(err, new(*json.SyntaxError)):
		return err
	case bytes.HasPrefix(w.pending[start:], []byte("]")) && bytes.Contains(w.pending[:start], []byte(",")):
		return errorAt(w.lineAt(w.skip(jsonSpace)), "invalid JSON: a comma follows the last element of the array")
	}
	// The offset in the decoder's error omits the tokens between values, so parse this value alone.
	again := json.NewDecoder(bytes.NewReader(w.pending[start:])).Decode(new(json.RawMessage))
	if syntax, ok := errors.AsType[*json.SyntaxError](again); ok {
		return errorAt(w.lineAt(start+max(int(syntax.Offset)-1, 0)), "invalid JSON: %v", syntax)
	}
	return errorAt(w.lineAt(start), "invalid JSON: %v", err)
}

// withKeyField returns a function that copies a field of each JSON object to the record's key, and
// then calls yield. The key is the content of a string, or the JSON text of any other value.
func withKeyField(name string, yield func(Record) error) func(Record) error {
	if name == "" {
		return yield
	}
	return func(r Record) error {
		object := gjson.ParseBytes(r.Value) // the readers have validated it
		if !object.IsObject() {
			return errorAt(r.Line, "--key-field %q: the value is not a JSON object", name)
		}
		var field gjson.Result
		object.ForEach(func(key, value gjson.Result) bool {
			if key.Str == name {
				field = value // of duplicate names, the last counts
			}
			return true
		})
		switch {
		case !field.Exists():
			return errorAt(r.Line, "--key-field %q: the record has no such field; names are case-sensitive", name)
		case field.Type == gjson.Null:
			return errorAt(r.Line, "--key-field %q: the field has no value", name)
		case field.Type == gjson.String:
			r.Key = append([]byte{}, field.Str...)
		default:
			r.Key = []byte(field.Raw)
		}
		return yield(r)
	}
}
