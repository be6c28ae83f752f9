// Package properties parses Java's properties files, in which Kafka and ZooKeeper keep their settings.
// It is pure.
package properties

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"

	"cairn/platform/plaintext"
)

// fileBytesMax is the maximum size of a configuration file. A larger file is almost certainly the
// wrong file.
const fileBytesMax = 1 << 20

// Parse parses a file as java.util.Properties.load does for a byte stream:
//
//   - The encoding is ISO-8859-1, unless the file has a byte order mark, as Windows files may.
//   - A line whose first visible character is '#' or '!' is a comment.
//   - A line that ends in an odd number of backslashes continues on the next line.
//   - The key ends at the first unescaped '=', ':' or whitespace.
//   - \t, \n, \r, \f and \uXXXX are escapes.
//   - If a key is repeated, the last value wins.
//
// Unlike Java, Parse refuses a file with a NUL byte, which is most likely UTF-16 without a mark.
func Parse(file []byte) (map[string]string, error) {
	if len(file) > fileBytesMax {
		return nil, fmt.Errorf("the file has %d bytes; the maximum for a configuration file is %d", len(file), fileBytesMax)
	}
	decoded := plaintext.DecodeFrom(file, charmap.ISO8859_1)
	if err := plaintext.CheckNUL(decoded); err != nil {
		return nil, err
	}
	text := []rune(string(decoded))
	p := map[string]string{}
	for len(text) > 0 {
		var line []rune
		line, text = logicalLine(text)
		if len(line) == 0 {
			continue
		}
		key, value := splitPair(line)
		k, err := unescape(key)
		if err != nil {
			return nil, err
		}
		v, err := unescape(value)
		if err != nil {
			return nil, err
		}
		p[k] = v
	}
	return p, nil
}

// logicalLine returns the next line joined with its continuation lines. The line is empty for a
// comment or a blank line.
func logicalLine(text []rune) (line, rest []rune) {
	first := true
	for {
		var natural []rune
		natural, text = naturalLine(text)
		natural = trimLeft(natural)
		if first && len(natural) > 0 && (natural[0] == '#' || natural[0] == '!') {
			return nil, text
		}
		if first && len(natural) == 0 {
			return nil, text
		}
		first = false
		if !endsInOddBackslashes(natural) {
			return append(line, natural...), text
		}
		line = append(line, natural[:len(natural)-1]...)
		if len(text) == 0 {
			return line, nil
		}
	}
}

func naturalLine(text []rune) (line, rest []rune) {
	for i, c := range text {
		if c != '\n' && c != '\r' {
			continue
		}
		next := i + 1
		if c == '\r' && next < len(text) && text[next] == '\n' {
			next++
		}
		return text[:i], text[next:]
	}
	return text, nil
}

func trimLeft(b []rune) []rune {
	for len(b) > 0 && isBlank(b[0]) {
		b = b[1:]
	}
	return b
}

func isBlank(c rune) bool { return c == ' ' || c == '\t' || c == '\f' }

func endsInOddBackslashes(b []rune) bool {
	n := 0
	for n < len(b) && b[len(b)-1-n] == '\\' {
		n++
	}
	return n%2 == 1
}

// splitPair splits a logical line into key and value, both still escaped.
func splitPair(line []rune) (key, value []rune) {
	end := len(line)
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
			continue
		}
		if line[i] == '=' || line[i] == ':' || isBlank(line[i]) {
			end = i
			break
		}
	}
	value = trimLeft(line[end:])
	if len(value) > 0 && (value[0] == '=' || value[0] == ':') {
		value = trimLeft(value[1:])
	}
	return line[:end], value
}

func unescape(b []rune) (string, error) {
	var out []rune
	for i := 0; i < len(b); i++ {
		if b[i] != '\\' || i+1 == len(b) {
			if b[i] != '\\' {
				out = append(out, b[i])
			}
			continue
		}
		i++
		switch b[i] {
		case 't':
			out = append(out, '\t')
		case 'n':
			out = append(out, '\n')
		case 'r':
			out = append(out, '\r')
		case 'f':
			out = append(out, '\f')
		case 'u':
			if i+4 >= len(b) {
				return "", fmt.Errorf(`Malformed \uxxxx encoding.`) //nolint:staticcheck // Java's message
			}
			r, err := strconv.ParseUint(string(b[i+1:i+5]), 16, 16)
			if err != nil {
				return "", fmt.Errorf(`Malformed \uxxxx encoding.`) //nolint:staticcheck // Java's message
			}
			out = append(out, rune(r))
			i += 4
		default:
			out = append(out, b[i])
		}
	}
	return joinSurrogates(out), nil
}

// joinSurrogates combines UTF-16 surrogate pairs, written as two \uXXXX escapes, into characters.
func joinSurrogates(text []rune) string {
	var s strings.Builder
	for i := 0; i < len(text); i++ {
		if i+1 < len(text) && utf16.IsSurrogate(text[i]) {
			if r := utf16.DecodeRune(text[i], text[i+1]); r != unicode.ReplacementChar {
				s.WriteRune(r)
				i++
				continue
			}
		}
		s.WriteRune(text[i])
	}
	return s.String()
}
