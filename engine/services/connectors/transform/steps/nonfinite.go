package steps

import (
	"math"
	"strconv"
	"strings"

	"github.com/itchyny/gojq"
)

// JSON has no NaN and no infinity, but printf and Python write them, and the jq program reads them.
// This file replaces those words, so that the ordinary parsers do the rest.

// nonFinite parses nan, inf or infinity, in any case and with an optional sign.
func nonFinite(word string) (float64, bool) {
	word, negative := strings.CutPrefix(word, "-")
	if !negative {
		word = strings.TrimPrefix(word, "+")
	}
	switch {
	case strings.EqualFold(word, "nan"):
		return math.NaN(), true
	case !strings.EqualFold(word, "inf") && !strings.EqualFold(word, "infinity"):
		return 0, false
	case negative:
		return math.Inf(-1), true
	}
	return math.Inf(1), true
}

// replaceNonFinite replaces the words outside strings that nonFinite accepts.
func replaceNonFinite(text string, with func(float64) string) string {
	var out strings.Builder
	copied := 0
	for i := 0; i < len(text); {
		if text[i] == '"' {
			for i++; i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			i++
			continue
		}
		length := strings.IndexAny(text[i:], "\"[]{}:, \t\r\n")
		if length < 0 {
			length = len(text) - i
		}
		if n, ok := nonFinite(text[i : i+length]); ok {
			out.WriteString(text[copied:i])
			out.WriteString(with(n))
			copied = i + length
		}
		i += max(length, 1)
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

// strictJSON writes NaN as null and an infinity as the largest number, as jq does.
func strictJSON(text string) string {
	return replaceNonFinite(text, func(n float64) string { return string(encode(n)) })
}

// decodeNonFinite decodes a document that has non-finite numbers. It decodes the text a second time
// with those numbers as strings, and finds them where the two values differ.
func (d document) decodeNonFinite() any {
	quoted := replaceNonFinite(*d.original, func(n float64) string { return `"` + strconv.FormatFloat(n, 'g', -1, 64) + `"` })
	return restoreNonFinite(document{text: d.text}.decode(), document{text: quoted}.decode())
}

func restoreNonFinite(strict, quoted any) any {
	switch value := strict.(type) {
	case map[string]any:
		for name, member := range quoted.(map[string]any) {
			value[name] = restoreNonFinite(value[name], member)
		}
	case []any:
		for i, element := range quoted.([]any) {
			value[i] = restoreNonFinite(value[i], element)
		}
	case string:
	default:
		if word, ok := quoted.(string); ok {
			strict, _ = nonFinite(word)
		}
	}
	return strict
}

// lenientParsers make jq's own parsers accept non-finite numbers too. A valid text costs little,
// because the second attempt follows an error.
const lenientParsers = `
	def _fromjson: fromjson; def fromjson: . as $s | try _fromjson catch (($s | _nonfinite) // error);
	def _tonumber: tonumber; def tonumber: . as $s | try _tonumber catch (($s | _nonfinite | numbers) // error);`

// withNonFinite defines _nonfinite, which parses a string with non-finite numbers, or else is null.
func withNonFinite() gojq.CompilerOption {
	return gojq.WithFunction("_nonfinite", 0, 0, func(input any, _ []any) any {
		text, _ := input.(string)
		if d, _ := parseDocument(text); d.original != nil {
			return d.decode()
		}
		return nil
	})
}
