package kafkaapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"unicode/utf8"

	v1 "cairn/engine/api"
	"cairn/platform/plaintext"
)

// pieceBytes is how much of a long value is encoded at a time.
const pieceBytes = 16 << 10

// WriteJSON implements api.LargeBody. Encoding a page with two values of 1 MB in one piece allocates
// 19 MB, because encoding/json grows its buffer in small steps and the result is copied.
func (p RecordPage) WriteJSON(w *bufio.Writer) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	// put writes a value's encoding without its first and last bytes. w remembers its own errors.
	put := func(value any, first, last int) {
		buffer.Reset()
		_ = encoder.Encode(value) // these types always encode
		line := plaintext.EscapeJSON(buffer.Bytes())
		_, _ = w.Write(line[first : len(line)-len("\n")-last])
	}
	text := func(s string) { _, _ = w.WriteString(s) }

	const opening = `{"items":[`
	text(opening)
	for i, r := range p.Items {
		if i > 0 {
			text(",")
		}
		if r.Value == nil {
			put(&r, 0, 0)
			continue
		}
		name, rest := "text", valueOf(r.Value.Text)
		if r.Value.Base64 != nil {
			name, rest = "base64", *r.Value.Base64
		}
		r.Value = nil
		put(&r, 0, len("}"))
		text(`,"value":{"` + name + `":"`)
		for rest != "" {
			n := min(len(rest), pieceBytes)
			for n < len(rest) && !utf8.RuneStart(rest[n]) {
				n++
			}
			put(rest[:n], len(`"`), len(`"`))
			rest = rest[n:]
		}
		text(`"}}`)
	}
	p.Items = []v1.Record{}
	put(&p, len(opening), 0)
	text("\n")
}
