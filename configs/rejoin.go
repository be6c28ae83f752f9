package configs

import (
	"maps"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
)

// membershipSettings tie a machine to one node of its cluster, or to one data partition.
var membershipSettings = []string{
	"secret", "admin", "expect", "join", "box", "node", "require-data", "encryption", "kafka.broker.id", "kafka.node.id",
}

// WithoutMembership returns the part of a machine's cairn.toml that stays when it joins as a new node.
func WithoutMembership(file []byte) (string, error) {
	return editSettings(file, dropMembership)
}

func dropMembership(prefix string, table map[string]any) {
	maps.DeleteFunc(table, func(key string, value any) bool {
		key = prefix + strings.ToLower(key)
		inner, isTable := value.(map[string]any)
		dropMembership(key+".", inner)
		return slices.Contains(membershipSettings, key) || (isTable && len(inner) == 0)
	})
}

// editSettings returns a cairn.toml after edit has changed its top-level table.
func editSettings(file []byte, edit func(prefix string, table map[string]any)) (string, error) {
	text, err := textOf(file)
	if err != nil {
		return "", err
	}
	all := map[string]any{}
	if _, err := toml.Decode(text, &all); err != nil {
		return "", err
	}
	edit("", all)
	edited, err := toml.Marshal(all)
	return string(edited), err
}
