package steps

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/BurntSushi/toml"

	"cairn/engine/base/limits"
)

const (
	// structureMax limits the brackets, braces and dots outside strings. The TOML parser's time and
	// memory grow with the square of the nesting depth.
	structureMax = 256

	example = `begin each step with a line [[step]], followed by settings such as type = "jq"`
)

// readFile returns the settings of each step.
func readFile(text string) ([]map[string]any, error) {
	if len(text) > limits.StepsBytesMax {
		return nil, fmt.Errorf("the steps have %d bytes, and at most %d are allowed", len(text), limits.StepsBytesMax)
	}
	if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return nil, errors.New("the steps are not text in UTF-8: save the file as UTF-8")
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
	read := readTOML
	if start := strings.Join(strings.Fields(text), ""); strings.HasPrefix(start, "{") || strings.HasPrefix(start, "[{") {
		read = readJSON
	}
	value, err := read(text)
	if err != nil {
		return nil, err
	}
	if top, ok := value.(map[string]any); ok {
		value = nil
		for name, list := range top {
			if lower := strings.ToLower(name); lower != "step" && lower != "steps" {
				return nil, errors.New("a setting or table is outside the steps: " + example)
			} else if value != nil {
				return nil, errors.New("the steps have two spellings, which loses their order: " + example)
			}
			value = list
		}
	}
	return tablesOf(value)
}

func tablesOf(value any) (tables []map[string]any, err error) {
	switch value := value.(type) {
	case map[string]any:
		tables = append(tables, value)
	case []map[string]any:
		tables = value
	case []any:
		for i, element := range value {
			table, ok := element.(map[string]any)
			if !ok {
				return nil, fmt.Errorf("step %d is not a table of settings: %s", i+1, example)
			}
			tables = append(tables, table)
		}
	}
	switch {
	case len(tables) == 0:
		return nil, errors.New("there are no steps: " + example)
	case len(tables) > limits.StepsMax:
		return nil, fmt.Errorf("there are %d steps, and at most %d are allowed", len(tables), limits.StepsMax)
	}
	return tables, nil
}

func readJSON(text string) (value any, err error) {
	var syntax *json.SyntaxError
	if err = json.Unmarshal([]byte(text), &value); errors.As(err, &syntax) {
		return nil, syntaxError(text, 1+strings.Count(text[:max(syntax.Offset-1, 0)], "\n"), "JSON", syntax.Error())
	} else if err != nil { // it quotes a number that is out of range
		return nil, errors.New("the steps are not valid JSON: " + shorten(err.Error()))
	}
	return value, nil
}

func readTOML(text string) (any, error) {
	stringsAndComments := regexp.MustCompile(`(?s)#[^\n]*|'''.*?'{3,5}|"""(?:\\.|[^\\])*?"{3,5}|'[^'\n]*'|"(?:\\.|[^"\\\n])*"`)
	bare := stringsAndComments.ReplaceAllString(text, "")
	if strings.Count(bare, "[")+strings.Count(bare, "{")+strings.Count(bare, ".") > structureMax {
		return nil, fmt.Errorf("the steps have more than %d brackets and dots outside strings: put expressions in quotes", structureMax)
	}
	var value map[string]any
	var syntax toml.ParseError
	_, err := toml.Decode(text, &value)
	if errors.As(err, &syntax) {
		return nil, syntaxError(text, syntax.Position.Line, "TOML", syntax.Message)
	}
	return value, err
}

// syntaxError quotes the line, and names the usual causes that the parsers do not.
func syntaxError(text string, number int, format, message string) error {
	lines := strings.Split(text, "\n")
	line, hint := lines[min(max(number, 1), len(lines))-1], ""
	name, _, _ := strings.Cut(line, "=")
	switch {
	case strings.ContainsAny(line, "“”‘’"):
		hint = `; replace the typographic quotes with " or '`
	case strings.ContainsAny(line, "\u00a0\u200b\ufeff"):
		hint = "; the line has a no-break space or an invisible character"
	case format != "TOML":
	case strings.Contains(name, ":"):
		hint = "; the file is TOML, not YAML: " + example
	case strings.Contains(line, "=") && !strings.Contains(line, "'"):
		hint = "; put durations and expressions in single quotes"
	}
	return fmt.Errorf("line %d is not valid %s: %s, in %.80q%s", number, format, shorten(message), strings.TrimSpace(line), hint)
}

// shorten cuts a message that may quote a whole record or expression.
func shorten(message string) string {
	const bytesMax = 500
	if len(message) > bytesMax {
		message = message[:bytesMax] + "…"
	}
	return strings.ToValidUTF8(message, "\ufffd")
}
