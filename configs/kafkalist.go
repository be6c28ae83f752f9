package configs

import (
	"fmt"
	"strings"

	"cairn/engine/kafka/settings"
)

// joinList converts a TOML array to the string form of a Kafka setting that holds a list.
func joinList(name string, list []any) (string, error) {
	separator := ","
	if name == "super.users" { // a principal can contain commas
		separator = ";"
	}
	if !isListSetting(name) {
		return "", fmt.Errorf("kafka setting %s is a list, want a single value", name)
	}
	items := make([]string, len(list))
	for i, item := range list {
		text, ok := item.(string)
		if !ok {
			return "", fmt.Errorf("kafka setting %s: item %d of the list is not a string: put it in quotes", name, i+1)
		}
		items[i] = text
	}
	return strings.Join(items, separator), nil
}

// isListSetting reports whether a broker setting takes several values. It also returns true for an
// unknown name, which the broker then rejects with a better message.
func isListSetting(name string) bool {
	if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
		_, name, _ = strings.Cut(rest, ".")
	}
	switch name {
	case "super.users", "listener.security.protocol.map", "ssl.principal.mapping.rules": // strings in Kafka's definition
		return true
	}
	d, known := settings.BrokerDefinition(name)
	return !known || d.Type == settings.List
}

// belongsInKafka returns an error if a key outside the [kafka] table is a broker setting.
func belongsInKafka(key []string) error {
	name := settings.BrokerName(strings.Join(key, "."))
	if _, known := settings.BrokerDefinition(name); known || strings.HasPrefix(name, "listener.name.") {
		return fmt.Errorf("%s is a Kafka broker setting: put it in the table [kafka], below a line that says [kafka]", name)
	}
	return nil
}
