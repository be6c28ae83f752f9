package remotekafka

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"cairn/engine/api/fleet"
	"cairn/engine/servicekit/settings"
)

// FleetPath is the znode with the settings of [fleet], as a JSON object.
const FleetPath = "/cairn/secret/fleet/link"

const serversSetting = "bootstrap.servers"

var errNoFleet = errors.New("bootstrap.servers is fleet, but this cluster reports to no centre: run `cairn fleet link`")

// UsesFleet reports whether settings stand for the connection of [fleet].
func UsesFleet(c settings.Config) bool {
	return slices.Equal(c.List(serversSetting), []string{fleet.Servers})
}

// ValidateFleet replaces Validate for such settings. A proxy or a mechanism of their own could reveal
// the fleet's password.
func ValidateFleet(c settings.Config) error {
	for _, s := range Settings() {
		if len(c.Prefixed(s.Name)) > 0 {
			return settings.Invalid(s.Name, "with bootstrap.servers=fleet, the table [fleet] has this setting: remove it here")
		}
	}
	return nil
}

// WithFleet completes such settings from those of [fleet], and returns others unchanged.
func WithFleet(values, link map[string]string) map[string]string {
	if strings.Trim(values[serversSetting], ", \t\r\n") != fleet.Servers || link == nil {
		return values
	}
	merged, shared := maps.Clone(values), Settings()
	maps.DeleteFunc(merged, func(key, _ string) bool { return settings.Find(shared, key) != nil })
	for key, value := range link {
		if key == serversSetting || settings.Find(shared, key) != nil {
			merged[key] = value
		}
	}
	merged["site"] = cmp.Or(values["site"], link["site"])
	return merged
}
