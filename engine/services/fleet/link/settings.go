// Package link validates and stores the settings with which a site reaches its centre.
//
// They are one JSON object in the znode /cairn/secret/fleet/link, which exists only while the cluster
// reports. The package has no other state, and starts goroutines only during a call.
package link

import (
	"time"

	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/settings"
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
		{Name: fleet.SilenceSetting, Kind: settings.Duration, Max: int64(fleet.SilenceMax), Doc: "How long the site may be silent without a finding, as when it closes overnight."},
		{Name: order.KeysSetting, Kind: settings.List, Doc: "The owner's public keys. Without them, the site accepts no orders."},
		{Name: order.IdentitySetting, Secret: true, Check: order.CheckIdentity, Doc: "The age identity that decrypts the site's orders."},
	}, remotekafka.Settings()...)}
}

func validate(c settings.Config) error {
	if c.Duration("interval")%time.Second != 0 {
		return settings.Invalid("interval", "%s is not a whole number of seconds", c.String("interval"))
	}
	for _, key := range c.List(order.KeysSetting) {
		if err := order.CheckKey(key); err != nil {
			return settings.Invalid(order.KeysSetting, "%v", err)
		}
	}
	if c.Has(order.KeysSetting) && !c.Has(order.IdentitySetting) {
		return settings.Invalid(order.IdentitySetting, "%s needs this setting", order.KeysSetting)
	}
	return remotekafka.Validate(c, false)
}
