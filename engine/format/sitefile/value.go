package sitefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"unicode/utf8"

	"cairn/engine/api"
	"cairn/engine/base/quantity"
	"cairn/platform/plaintext"
)

const expandedBytesMax = 2 << 20

var errTooLarge = fmt.Errorf("with its variables and references, the file exceeds the limit of %d bytes", expandedBytesMax)

// valueOf returns a value as the node expects it.
func (f *File) valueOf(t *table, key string, value any) (text string, err error) {
	ofKafka := t.Kind == "topic" || t.Kind == "quota"
	if reference, ok := value.(map[string]any); ok && isReference(reference) {
		text, err = f.dereference(t.path+"."+key, reference)
	} else if number, ok := value.(float64); ok && ofKafka && isFraction(key) {
		text = strconv.FormatFloat(number, 'f', -1, 64)
	} else if text, err = literal(value); err == nil {
		text, err = f.variables.expand(text)
	}
	if list, ok := value.([]any); ok && len(list) == 0 && t.Kind == "topic" {
		return "[]", nil // an empty value would mean the default
	}
	if ofKafka {
		text = quantity.WithoutUnit(key, text)
	}
	return text, err
}

// isFraction reports whether a key takes a decimal point. Elsewhere, 604.000 is a mistyped integer.
func isFraction(key string) bool {
	return strings.HasSuffix(key, ".ratio") || key == "request_percentage" || key == "controller_mutation_rate"
}

// literal is SettingText, with advice for a table in place of a value.
func literal(value any) (string, error) {
	switch value.(type) {
	case map[string]any:
		return "", errors.New(`this is a table inside a table; put a name with a dot in quotes, as in [topic."a.b"]`)
	case []map[string]any:
		return "", errors.New(`this is a list of tables; give a transform's steps as text, or as steps = { file = "steps.toml" }`)
	}
	return SettingText(value)
}

// SettingText returns a TOML value as the text of a setting. It refuses a value whose
// text would change: as a TOML number, 7.10 is 7.1.
func SettingText(value any) (text string, err error) {
	switch v := value.(type) {
	case string, bool, int64:
		return fmt.Sprint(v), nil
	case []any:
		items := make([]string, len(v))
		for i, item := range v {
			if items[i], err = SettingText(item); err != nil {
				return "", err
			}
			if strings.ContainsAny(items[i], ",\n") {
				return "", fmt.Errorf("item %d has a comma or a line break, which would split it; write each item as its own string", i+1)
			}
		}
		return strings.Join(items, ","), nil
	}
	return "", errors.New("want a string, an integer, a boolean or an array of those; put the value in quotes")
}

func isReference(table map[string]any) bool {
	_, file := table["file"].(string)
	_, env := table["env"].(string)
	return file || env
}

// dereference returns the content of a file or an environment variable. Variables are not expanded in it.
func (f *File) dereference(path string, reference map[string]any) (string, error) {
	file, _ := reference["file"].(string)
	env, _ := reference["env"].(string)
	optional, hasOptional := reference["optional"].(bool)
	if file+env == "" || len(reference) > 2 || len(reference) == 2 && !hasOptional {
		return "", errors.New(`write a reference as { file = "NAME" } or { env = "NAME" }, and add optional = true to keep a stored secret`)
	}
	name, err := f.variables.expand(cmp.Or(file, env))
	if err != nil {
		return "", err
	}
	read := f.readText
	if env != "" {
		read = f.readEnv
	}
	switch text, err := read(name); {
	case optional && errors.Is(err, fs.ErrNotExist):
		f.Kept[path] = err
		return api.HiddenSecret, nil
	case err == nil && (text == "" || !utf8.ValidString(text)):
		return "", fmt.Errorf("%s is empty or not valid UTF-8", name)
	default:
		return text, err
	}
}

func (f *File) readText(name string) (string, error) {
	content, err := f.sources.ReadFile(name, plaintext.BytesMax)
	if err != nil {
		return "", err
	}
	text, err := textOf(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return strings.TrimRight(text, "\n"), nil
}

func (f *File) readEnv(name string) (string, error) {
	if text, set := f.sources.LookupEnv(name); set {
		return text, nil
	}
	return "", unsetError(name)
}

type unsetError string

func (e unsetError) Error() string { return "the environment variable " + string(e) + " is not set" }
func (unsetError) Unwrap() error   { return fs.ErrNotExist }
