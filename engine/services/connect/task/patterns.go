package task

import (
	"strings"

	"cairn/engine/servicekit/settings"
	"cairn/engine/storage/hold"
)

// IsTopicPattern reports whether a text is the name of a user's topic, perhaps with * and ? in it.
func IsTopicPattern(text string) bool {
	return settings.CheckTopic(strings.NewReplacer("*", "x", "?", "x").Replace(text)) == nil
}

// SelectTopics takes such names and patterns. A wildcard does not match a leading underscore.
func SelectTopics(names []string) (s hold.Selector) {
	for _, name := range names {
		if strings.ContainsAny(name, "*?") {
			s.Patterns = append(s.Patterns, globPattern(name))
		} else {
			s.Topics = append(s.Topics, name)
		}
	}
	return s
}

func globPattern(glob string) string {
	first := ""
	switch glob[0] {
	case '*':
		first, glob = "(?:[^_].*)?", strings.TrimLeft(glob, "*")
	case '?':
		first, glob = "[^_]", glob[1:]
	}
	return first + strings.NewReplacer(".", `\.`, "*", ".*", "?", ".").Replace(glob)
}
