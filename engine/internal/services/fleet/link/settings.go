// Package link validates and stores the settings with which a site reaches its centre.
//
// They are one JSON object in the znode /cairn/secret/fleet/link, which exists only while the cluster
// reports. The package has no other state, and starts goroutines only during a call.
package link

import (
	"time"

	"cairn/engine/api/fleet"
	"cairn/engine/internal/servicekit/remotekafka"
	"cairn/engine/internal/servicekit/settings"
)

// Type describes the settings.
func Type() settings.Schema {
	return settings.Schema{Name: "fleet", Validate: validate, Settings: append([]settings.Setting{
		{Name: "site", Required: true, Check: fleet.CheckName, Doc: "The name that `cairn fleet add` was given."},
		{Name: "bootstrap.servers", Kind: settings.List, Required: true, Destination: true, Doc: "Brokers of the centre, as HOST:PORT."},
		{
			Name: "interval", Kind: settings.Duration, Default: fleet.IntervalDefault.String(), Min: int64(fleet.IntervalMin), Max: int64(fleet.IntervalMax),
			Doc: "The time between two reports.",
		},
	}, remotekafka.Settings()...)}
}

func validate(c settings.Config) error {
	if c.Duration("interval")%time.Second != 0 {
		return settings.Invalid("interval", "%s is not a whole number of seconds", c.String("interval"))
	}
	return remotekafka.Validate(c, false)
}
