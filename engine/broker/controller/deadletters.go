package controller

import (
	"strings"

	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// checkShareSettings validates the share settings among the next overrides of a group.
func checkShareSettings(s *catalog.Snapshot, current, next map[string]string) *Error {
	name := next[settings.DeadLetterTopic]
	if name == current[settings.DeadLetterTopic] {
		return nil
	}
	return checkDeadLetterName(s, strings.TrimSpace(name))
}

// checkDeadLetterName refuses a name that no dead-letter topic can have. The topic itself may be
// created later.
func checkDeadLetterName(s *catalog.Snapshot, name string) *Error {
	switch prefix := s.Settings.Text(settings.DeadLetterPrefix); {
	case name == "":
	case strings.HasPrefix(name, catalog.ReservedPrefix):
		return refuse(kerr.InvalidConfig, "%s must not start with '%s'.", settings.DeadLetterTopic, catalog.ReservedPrefix)
	case !strings.HasPrefix(name, prefix):
		return refuse(kerr.InvalidConfig, "%s must start with '%s' (%s).", settings.DeadLetterTopic, prefix, settings.DeadLetterPrefix)
	case s.Topic(name) == nil:
		if refused := checkName(s, name); refused != nil {
			return refuse(kerr.InvalidConfig, "%s: %.500s", settings.DeadLetterTopic, refused.Message)
		}
	}
	return nil
}
