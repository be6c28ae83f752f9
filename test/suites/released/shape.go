package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// dataKey is a name in JSON that is data: a path, an address, a number.
var dataKey = regexp.MustCompile(`^[/\d]|^0x|:\d+$`)

// forecast matches the numbers that are null until a link has measured a rate, which depends on timing.
var forecast = regexp.MustCompile(`\.details\.(disk|drain)_seconds$`)

// shape notes which names a JSON value has, and of which type their values are. What is null may be
// anything.
func (f Facts) shape(where string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, one := range v {
			if dataKey.MatchString(name) {
				name = "*"
			}
			f.shape(where+"."+name, one)
		}
	case []any:
		f[where] = "a list"
		for _, one := range v {
			f.shape(where+"[]", one)
		}
	case nil:
		if forecast.MatchString(where) {
			f.shape(where, 0.0)
		}
	default:
		f[where] = fmt.Sprintf("a %T", v)
	}
}

// shapeOf notes the shape of a text that is one JSON value, or several, one a line. It reports
// false for another text.
func (f Facts) shapeOf(where, text string) bool {
	if text = strings.TrimSpace(text); text == "" || !strings.ContainsRune("{[", rune(text[0])) {
		return false
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	for decoder.More() {
		var value any
		if decoder.Decode(&value) != nil {
			return false
		}
		f.shape(where, value)
	}
	return true
}
