package controller

import (
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/broker/settings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// checkDeadLetterSettings validates the dead-letter settings among the next overrides of a group.
// A controller with an older release could not alter a group that has such a setting.
func checkDeadLetterSettings(s *catalog.Snapshot, current, next map[string]string) *Error {
	if strings.HasPrefix(strings.TrimSpace(next[settings.DeadLetterTopic]), catalog.ReservedPrefix) {
		return refuse(kerr.InvalidConfig, "%s must not start with '%s'.", settings.DeadLetterTopic, catalog.ReservedPrefix)
	}
	for _, name := range []string{settings.DeadLetterTopic, settings.DeadLetterCopy} {
		_, had := current[name]
		if _, has := next[name]; has && !had {
			if err := s.CheckFeature(catalog.ShareGroups); err != nil {
				return refuse(kerr.InvalidConfig, "%s cannot be set, because %v.", name, err)
			}
		}
	}
	return nil
}
