package services

import (
	"slices"

	"cairn/engine/internal/servicekit/service"
	"cairn/engine/internal/services/adminapi"
	"cairn/engine/internal/services/adoption"
	"cairn/engine/internal/services/audit/auditapi"
	"cairn/engine/internal/services/connect/connectors"
	"cairn/engine/internal/services/encryption"
	"cairn/engine/internal/services/fleet"
	"cairn/engine/internal/services/floatingip"
	"cairn/engine/internal/services/kafkaapi"
	"cairn/engine/internal/services/lockouts"
	"cairn/engine/internal/services/mqtt"
	"cairn/engine/internal/services/mqttconnect/recording"
	"cairn/engine/internal/services/nodeapi"
	"cairn/engine/internal/services/notify"
	"cairn/engine/internal/services/queues"
	"cairn/engine/internal/services/schemas"
	"cairn/engine/internal/services/site"
	"cairn/engine/internal/services/sitefile"
	"cairn/engine/internal/services/support"
	"cairn/engine/internal/services/ui"
	"cairn/engine/internal/services/updates"
	"cairn/engine/internal/services/znodeapi"
)

// List returns the services of every node. They open in this order, and close in reverse. This is
// the only place that names a feature: without its line and its import, the binary does not have it.
func List() []service.Entry {
	named := func(name string, open service.Open) []service.Entry { return []service.Entry{{Name: name, Open: open}} }
	return slices.Concat(
		named("web console", ui.Open),
		named("API", serveAPI),
		named("node API", nodeapi.Open),
		named("admin API", adminapi.Open),
		named("lockouts", lockouts.Open),
		named("adoption", adoption.Open),
		named("encryption", encryption.Open),
		named("site name", site.Open),
		named("site file", sitefile.Open),
		named("schema registry", schemas.Open),
		[]service.Entry{kafkaapi.Entry()},
		named("queues", queues.Open),
		named("znode API", znodeapi.Open),
		mqtt.Entries(),
		[]service.Entry{connectors.Entry()},
		[]service.Entry{recording.Entry()}, // needs MQTT and connectors
		named("support bundle", support.Open),
		named("image updates", updates.Open),
		named("fleet", fleet.Open), // needs the lockouts, the site file and the two above
		named("audit", auditapi.Open),
		named("notifications", notify.Open),
		named("floating address", floatingip.Open),
	)
}
