package plaintext

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// EscapeText makes untrusted text safe to write to a terminal. It writes control characters and
// bytes that are not valid UTF-8 in Go's notation, such as \x1b or \u202e. It keeps newlines, tabs
// and all other characters.
func EscapeText(text string) string {
	return escape(text, func(r rune, _ string) bool { return r != '\n' && r != '\t' && isControl(r) })
}

// EscapeName is like EscapeText, for a name that must stay within one line or table cell: it also
// escapes newlines and tabs. Different names give different results, because a backslash that
// could be mistaken for the start of an escape sequence is written as \x5c.
func EscapeName(name string) string {
	return escape(name, func(r rune, rest string) bool { return isControl(r) || r == '\\' && continuesEscape(rest) })
}

// EscapeLabel is like EscapeName, but keeps newlines, which Prometheus's text format can represent.
func EscapeLabel(value string) string {
	return escape(value, func(r rune, rest string) bool { return r != '\n' && isControl(r) || r == '\\' && continuesEscape(rest) })
}

// EscapeJSON escapes the control characters that encoding/json leaves in strings, such as U+009B.
// The argument must be valid JSON, and the result decodes to the same value.
func EscapeJSON(encoded []byte) []byte {
	var out []byte
	copied := 0
	for i := 0; i < len(encoded); {
		if encoded[i] < 0x7f {
			i++
			continue
		}
		r, size := utf8.DecodeRune(encoded[i:])
		if r >= ' ' && isControl(r) {
			out = fmt.Appendf(append(out, encoded[copied:i]...), `\u%04x`, r)
			copied = i + size
		}
		i += size
	}
	if out == nil {
		return encoded
	}
	return append(out, encoded[copied:]...)
}

// isControl reports whether a terminal may interpret r, or use r to break or reorder a line.
func isControl(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' || r == 0x7f
	}
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// continuesEscape reports whether the text after a backslash has the form xNN or uNNNN.
func continuesEscape(rest string) bool {
	digits := 0
	switch {
	case strings.HasPrefix(rest, "x"):
		digits = 2
	case strings.HasPrefix(rest, "u"):
		digits = 4
	}
	return digits > 0 && len(rest) > digits && strings.Trim(rest[1:1+digits], "0123456789abcdef") == ""
}

// escape escapes invalid UTF-8, and each character for which unsafe returns true. The second
// argument of unsafe is the text that follows the character. Of the printable ASCII characters, it
// gets only the backslash.
func escape(text string, unsafe func(r rune, rest string) bool) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(text); {
		if c := text[i]; c >= ' ' && c < 0x7f && c != '\\' {
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && size == 1 || unsafe(r, text[i+size:]) {
			b.WriteString(text[copied:i])
			if size == 1 {
				fmt.Fprintf(&b, `\x%02x`, text[i])
			} else {
				fmt.Fprintf(&b, `\u%04x`, r)
			}
			copied = i + size
		}
		i += size
	}
	if copied == 0 {
		return text
	}
	return b.String() + text[copied:]
}
