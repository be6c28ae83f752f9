package sitefile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"cairn/platform/lazy"
	"cairn/platform/plaintext"
)

// nestingMax limits the open brackets and the dots of one statement. The TOML decoder needs time and
// memory that grow with their square.
const nestingMax = 24

// tokens matches strings and comments, even unterminated ones, and the punctuation between them.
var tokens = lazy.Regexp(`(?s)#[^\n]*|'''.*?(?:'{3,5}|$)|"""(?:\\.?|[^\\])*?(?:"{3,5}|$)|'[^'\n]*'?|"(?:\\[^\n]|[^"\\\n])*"?|[\[\]{}.\n]`)

// statement is a table's header or an assignment, with the number of its first line.
type statement struct {
	text string
	line int
}

// lines has the first line of each table and key, by its dotted path. A table [[KIND]] has its index
// as its name.
type lines map[string]int

// of returns the line of a path, or else that of its nearest parent, or 0.
func (l lines) of(path string) int {
	for path != "" && l[path] == 0 {
		path = path[:max(strings.LastIndexByte(path, '.'), 0)]
	}
	return l[path]
}

// textOf returns a file as UTF-8 with line feeds, so that multi-line values do not depend on the editor.
func textOf(file []byte) (string, error) {
	if len(file) > plaintext.BytesMax {
		return "", fmt.Errorf("the file is larger than the limit of %d bytes", plaintext.BytesMax)
	}
	text, err := plaintext.Text(file)
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), err
}

// decode parses TOML. Its errors quote no value, because that may be a secret.
func decode(file []byte) (document map[string]any, _ lines, _ error) {
	text, err := textOf(file)
	if err != nil {
		return nil, nil, err
	}
	statements, err := split(text)
	if err != nil {
		return nil, nil, err
	}
	_, err = toml.Decode(text, &document)
	if wrong, ok := errors.AsType[toml.ParseError](err); ok {
		return nil, nil, syntaxError(text, wrong)
	}
	return document, locate(statements), err
}

func split(text string) (all []statement, _ error) {
	start, line, depth, dots := 0, 1, 0, 0
	for at := 0; ; {
		token := tokens().FindStringIndex(text[at:])
		if token == nil {
			return append(all, statement{text[start:], line}), nil
		}
		first := text[at+token[0]]
		at += token[1]
		switch {
		case first == '[' || first == '{':
			depth++
		case first == ']' || first == '}':
			depth--
		case first == '.':
			dots++
		case first == '\n' && depth <= 0:
			if s := strings.TrimSpace(text[start:at]); s != "" && s[0] != '#' {
				all = append(all, statement{s, line})
			}
			line += strings.Count(text[start:at], "\n")
			start = at
			depth, dots = 0, 0
		}
		if depth+dots > nestingMax {
			return nil, fmt.Errorf("line %d: a bracket is not closed, or there are more than %d brackets and dots outside quotes", line, nestingMax)
		}
	}
}

// locate decodes each statement alone, because the decoder does not tell the lines of keys.
func locate(statements []statement) lines {
	found, counts, table := lines{}, map[string]int{}, ""
	for _, s := range statements {
		meta, err := toml.Decode(s.text, new(map[string]any))
		if err != nil || len(meta.Keys()) == 0 {
			continue
		}
		path := strings.Join(meta.Keys()[0], ".")
		switch text := strings.TrimSpace(s.text); {
		case strings.HasPrefix(text, "[["):
			counts[path]++
			path += "." + strconv.Itoa(counts[path]-1)
			table = path + "."
		case strings.HasPrefix(text, "["):
			table = path + "."
		default:
			path = table + path
		}
		for found[path] = 0; path != "" && found[path] == 0; path = path[:max(strings.LastIndexByte(path, '.'), 0)] {
			found[path] = s.line
		}
	}
	return found
}

func syntaxError(text string, wrong toml.ParseError) error {
	before := text[:min(max(wrong.Position.Start, 0), len(text))]
	line, _, _ := strings.Cut(text[strings.LastIndexByte(before, '\n')+1:], "\n")
	cause := "write KEY = VALUE, with text in quotes, and text with backslashes in single quotes"
	switch {
	case strings.HasPrefix(wrong.Message, "Key '") && strings.Contains(wrong.Message, "already"):
		cause = wrong.Message + ` If one key continues another, put the longer one in quotes, as in "topics.exclude"`
	case strings.ContainsAny(line, "“”„‘’"):
		cause = `replace the typographic quotes with "`
	case strings.ContainsAny(line, "\u00a0\u200b\u202f\ufeff\x00\x1a"):
		cause = "remove the non-breaking space or invisible character"
	case strings.HasPrefix(strings.TrimSpace(line), "```"):
		cause = "remove the Markdown code fence"
	case strings.HasPrefix(strings.TrimSpace(line), "["):
		cause = "write a header as [KIND.NAME], and put a name with other characters than letters, digits, '_' and '-' in quotes"
	}
	return fmt.Errorf("line %d: invalid TOML: %s", strings.Count(before, "\n")+1, cause)
}
