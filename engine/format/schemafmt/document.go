package schemafmt

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/tidwall/gjson"
)

// exponentMax keeps exact arithmetic cheap. It covers every float64.
const exponentMax = 400

// parseInput parses a record. The document must hold all of the text, unless the caller keeps that.
func parseInput(text string, keepsText bool) (any, error) {
	if document, ok := parseStrict(text); ok {
		return document, nil
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("invalid JSON: the text is not UTF-8")
	}
	document, err := parseDocument(text)
	if err == nil && !keepsText {
		err = checkLossless(text, document)
	}
	return document, err
}

// parseDocument parses one JSON value, and keeps its numbers as json.Number.
func parseDocument(text string) (any, error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\uFEFF")))
	decoder.UseNumber()
	var document any
	if err := decoder.Decode(&document); err == io.EOF {
		return nil, errors.New("invalid JSON: the text is empty")
	} else if err != nil {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	if _, err := decoder.Token(); err != io.EOF {
		return nil, errors.New("invalid JSON: there is more text after the first value")
	}
	return document, checkDocument(document, 0)
}

func checkDocument(value any, depth int) error {
	if depth > DepthMax {
		return errDeep
	}
	switch value := value.(type) {
	case json.Number:
		return checkNumber(string(value))
	case []any:
		for _, item := range value {
			if err := checkDocument(item, depth+1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, member := range value {
			if err := checkDocument(member, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkLossless refuses valid JSON of which parseDocument has lost a part: all but the last of the
// members with one name, or half of a surrogate pair.
func checkLossless(text string, document any) error {
	members, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == ':' && !quoted:
			members++
		case c != '\\':
		case !utf16.IsSurrogate(escapedRune(text[i:])):
			i++
		case utf16.DecodeRune(escapedRune(text[i:]), escapedRune(text[i+6:])) == utf8.RuneError:
			return fmt.Errorf("invalid JSON: %s is half of a surrogate pair", text[i:i+6])
		default:
			i += 11
		}
	}
	if members == countMembers(document) {
		return nil
	}
	return findRepeated(gjson.Parse(strings.TrimPrefix(text, "\uFEFF")), 0)
}

// escapedRune returns the value of the escape \uXXXX at the start of valid JSON, or 0.
func escapedRune(text string) rune {
	if !strings.HasPrefix(text, `\u`) {
		return 0
	}
	n, _ := strconv.ParseUint(text[2:6], 16, 16)
	return rune(n)
}

func countMembers(value any) (n int) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			n += countMembers(item)
		}
	case map[string]any:
		for _, member := range value {
			n += 1 + countMembers(member)
		}
	}
	return n
}

func findRepeated(value gjson.Result, depth int) (err error) {
	if depth > DepthMax {
		return errDeep
	}
	seen := map[string]bool{}
	value.ForEach(func(key, child gjson.Result) bool {
		if value.IsObject() && seen[key.Str] {
			err = errors.New("the field occurs twice")
		} else if child.Type == gjson.JSON {
			err = findRepeated(child, depth+1)
		}
		seen[key.Str], err = true, inField(key.String(), err)
		return err == nil
	})
	return err
}

// checkNumber limits the digits and the exponent of a JSON number.
func checkNumber(text string) error {
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		if exponent, err := strconv.Atoi(text[i+1:]); err != nil || exponent > exponentMax || exponent < -exponentMax {
			return fmt.Errorf("the exponent of %.40s is not between -%d and %[2]d", text, exponentMax)
		}
	}
	return checkName(text)
}
