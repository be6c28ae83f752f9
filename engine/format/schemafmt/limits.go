package schemafmt

import (
	"errors"
	"fmt"
	"strings"
)

const (
	// TextBytesMax limits one schema. With its subject, it must also fit in a Kafka record.
	TextBytesMax = 1 << 20
	// SourceBytesMax limits a schema together with its imports.
	SourceBytesMax = 2 << 20
	// ImportsMax limits the direct and indirect references of a schema.
	ImportsMax = 128
	// TokensMax limits the words, strings and punctuation of a schema and its imports, on which the
	// memory of the parsers depends. It allows about 5,000 fields.
	TokensMax = 60_000
	// DepthMax limits the nesting of schemas and records.
	DepthMax = 100
	// JSONBytesMax limits a record as JSON, which repeats the field names in each item of an array.
	JSONBytesMax = 4 << 20

	// largeJSONFactor and largeJSONBytesMax apply after AllowLargeJSON. An OpenTelemetry batch has
	// about 15 times its size as JSON, mostly for the absent fields of its attributes.
	largeJSONFactor, largeJSONBytesMax = 32, 64 << 20

	// nameBytesMax limits qualified names, which parsers copy into every member.
	nameBytesMax = 512
	// tokenMemoryBytes is roughly what a parsed schema keeps for each token.
	tokenMemoryBytes = 128
)

var (
	errInternal = errors.New("internal error")
	errDeep     = errors.New("more than 100 levels of nesting")
	errLarge    = errors.New("the record is larger than 4 MiB as JSON")
	errSteps    = errors.New("encoding takes too many steps: simplify the schema's unions and defaults")
)

// stepsFor limits the work on a document of the given size in bytes.
func stepsFor(size int) int { return 50_000 + 4*size }

// measure checks the limits that must hold before a parser runs, and estimates the memory of the
// parsed schema.
func measure(source Source) (memoryBytes int, err error) {
	if len(source.Imports) > ImportsMax {
		return 0, fmt.Errorf("the schema has %d references, and at most %d are allowed", len(source.Imports), ImportsMax)
	}
	size, tokens := 0, 0
	for _, file := range append([]Import{{Text: source.Text}}, source.Imports...) {
		if len(file.Text) > TextBytesMax {
			return 0, fmt.Errorf("the schema has %d bytes, and at most %d are allowed", len(file.Text), TextBytesMax)
		}
		if size += len(file.Text); size > SourceBytesMax {
			return 0, fmt.Errorf("the schema and its references have more than %d bytes", SourceBytesMax)
		}
		if err := checkName(file.Name); err != nil {
			return 0, err
		}
		count := countTokens
		if source.Format == Protobuf {
			count = countProtobufTokens
		}
		n, err := count(file.Text)
		if err != nil {
			return 0, err
		}
		if tokens += n; tokens > TokensMax {
			return 0, fmt.Errorf("the schema and its references have more than %d tokens: use fewer fields", TokensMax)
		}
	}
	return size + tokens*tokenMemoryBytes, nil
}

// countTokens counts the tokens and comments of JSON or a .proto file, and checks the nesting and
// the length of words. It leaves syntax errors to the parsers.
func countTokens(text string) (int, error) {
	tokens, depth := 0, 0
	for text != "" {
		length := 1
		switch c := text[0]; {
		case c <= ' ':
			text = text[1:]
			continue
		case c == '"' || c == '\'':
			length = quotedLength(text)
		case strings.HasPrefix(text, "//"):
			_, rest, _ := strings.Cut(text, "\n")
			length = len(text) - len(rest)
		case strings.HasPrefix(text, "/*"):
			_, rest, _ := strings.Cut(text[2:], "*/")
			length = len(text) - len(rest)
		case c == '{' || c == '[' || c == '<':
			if depth++; depth > DepthMax {
				return 0, errDeep
			}
		case c == '}' || c == ']' || c == '>':
			depth = max(depth-1, 0)
		case inWord(c):
			for length < len(text) && inWord(text[length]) {
				length++
			}
			if err := checkName(text[:length]); err != nil {
				return 0, err
			}
		}
		text = text[length:]
		tokens++
	}
	return tokens, nil
}

// quotedLength returns the length of the string literal at the start of text.
func quotedLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0], '\n':
			return i + 1
		}
	}
	return len(text)
}

func inWord(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

func checkName(name string) error {
	if len(name) > nameBytesMax {
		return fmt.Errorf("%.40q... has %d bytes, and a name or number may have at most %d", name, len(name), nameBytesMax)
	}
	return nil
}
