package controller

import (
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/settings"
	"cairn/engine/internal/feature"

	"github.com/twmb/franz-go/pkg/kerr"
)

// checkDeadLetterSettings validates the dead-letter settings among the next overrides of a group.
// A controller with an older release could not alter a group that has such a setting.
func checkDeadLetterSettings(s *catalog.Snapshot, f *facts, current, next map[string]string) *Error {
	if name := next[settings.DeadLetterTopic]; name != current[settings.DeadLetterTopic] {
		if refused := checkDeadLetterName(s, strings.TrimSpace(name)); refused != nil {
			return refused
		}
	}
	for _, name := range []string{settings.DeadLetterTopic, settings.DeadLetterCopy} {
		_, had := current[name]
		if _, has := next[name]; has && !had {
			if err := f.nodes(s).Require(feature.DeadLetters, feature.KnownNodes); err != nil {
				return refuse(kerr.InvalidConfig, "%s cannot be set, because %v.", name, err)
			}
		}
	}
	return nil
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
