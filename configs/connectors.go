package configs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"cairn/engine/format/sitefile"
)

// ConnectorSettings returns the settings of each [connector.NAME] table as strings, by the
// connector's name. The key type stands for connector.class, and an array is a list. The node
// validates the settings themselves.
func (c *Config) ConnectorSettings() (map[string]map[string]string, error) {
	if c.Connector == nil {
		return nil, nil
	}
	tables, ok := c.Connector.(map[string]any)
	if !ok {
		return nil, errors.New("connector must be one table for each connector, such as [connector.cloud]")
	}
	all := map[string]map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		table, ok := tables[name].(map[string]any)
		if !ok {
			return nil, fmt.Errorf("connector.%s is not a table: begin each connector with a line such as [connector.cloud]", name)
		}
		values := map[string]string{}
		if err := flattenConnector(values, "connector."+name, "", table); err != nil {
			return nil, err
		}
		if values["connector.class"] == "" {
			return nil, fmt.Errorf(`[connector.%s] has no type: add a line such as type = "syslog", and put a name with a dot in quotes`, name)
		}
		all[name] = values
	}
	return all, nil
}

// ConnectorFile returns the name of the file from which ReadFile has read connectors, or "".
func (c *Config) ConnectorFile() string { return c.connectorFile }

func flattenConnector(out map[string]string, table, prefix string, in map[string]any) error {
	for _, key := range slices.Sorted(maps.Keys(in)) {
		name := prefix + key
		if inner, ok := in[key].(map[string]any); ok {
			if err := flattenConnector(out, table, name+".", inner); err != nil {
				return err
			}
			continue
		}
		if err := misplaced(table, name); err != nil {
			return err
		}
		if name == "type" {
			name = "connector.class"
		}
		text, err := SettingText(in[key])
		if err != nil {
			return fmt.Errorf("[%s] %s: %w", table, name, err)
		}
		if other, twice := out[name]; twice && other != text {
			return fmt.Errorf("[%s] %s is set twice, with different values: remove one", table, name)
		}
		out[name] = text
	}
	return nil
}

// SettingText returns a TOML value as the text of a connector's setting. It refuses a value whose
// text would change: as a TOML number, 7.10 is 7.1.
func SettingText(value any) (text string, err error) { return sitefile.SettingText(value) }

// hideConnectorValue replaces a syntax error that would quote a part of a connector's setting, which
// may be a secret. It returns other errors unchanged.
func hideConnectorValue(err error) error {
	wrong, ok := errors.AsType[toml.ParseError](err)
	switch {
	case !ok || !strings.HasPrefix(strings.ToLower(wrong.LastKey), "connector."):
		return err
	case strings.Contains(wrong.Message, "already"):
		return fmt.Errorf(`%w; if one setting's name continues another's, put the longer name in quotes, as in "topics.exclude"`, err)
	}
	return fmt.Errorf("line %d, at or after %s: invalid TOML; write text in quotes, and text with backslashes in single quotes", wrong.Position.Line, wrong.LastKey)
}
