package controller

import (
	"strings"

	"cairn/engine/base/feature"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// gatedGroupSettings are the group settings that some releases lack.
var gatedGroupSettings = []struct {
	name  string
	needs feature.Feature
}{
	{settings.DeadLetterTopic, feature.DeadLetters}, {settings.DeadLetterCopy, feature.DeadLetters},
	{settings.ShareProgressTimeout, feature.ShareProgress},
}

// checkShareSettings validates the share settings among the next overrides of a group.
// A controller with an older release could not alter a group that has such a setting.
func checkShareSettings(s *catalog.Snapshot, f *facts, current, next map[string]string) *Error {
	if name := next[settings.DeadLetterTopic]; name != current[settings.DeadLetterTopic] {
		if refused := checkDeadLetterName(s, strings.TrimSpace(name)); refused != nil {
			return refused
		}
	}
	for _, gated := range gatedGroupSettings {
		_, had := current[gated.name]
		if _, has := next[gated.name]; has && !had {
			if err := f.nodes(s).Require(gated.needs, feature.KnownNodes); err != nil {
				return refuse(kerr.InvalidConfig, "%s cannot be set, because %v.", gated.name, err)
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
