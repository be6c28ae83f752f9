package services

import (
	"slices"

	"cairn/engine/servicekit/service"
	"cairn/engine/services/adoption"
	"cairn/engine/services/audit/auditapi"
	"cairn/engine/services/connectors"
	"cairn/engine/services/connectors/mqttconnect/recording"
	"cairn/engine/services/console"
	"cairn/engine/services/encryption"
	"cairn/engine/services/fleet"
	"cairn/engine/services/floatingip"
	"cairn/engine/services/httpapi/adminapi"
	"cairn/engine/services/httpapi/kafkaapi"
	"cairn/engine/services/httpapi/nodeapi"
	"cairn/engine/services/httpapi/znodeapi"
	"cairn/engine/services/lockouts"
	"cairn/engine/services/mqtt"
	"cairn/engine/services/notify"
	"cairn/engine/services/provision"
	"cairn/engine/services/queues"
	"cairn/engine/services/schemas"
	"cairn/engine/services/site"
	"cairn/engine/services/sitefile"
	"cairn/engine/services/support"
	"cairn/engine/services/updates"
)

// List returns the services of every node. They open in this order, and close in reverse. This is
// the only place that names a feature: without its line and its import, the binary does not have it.
func List() []service.Entry {
	named := func(name string, open service.Open) []service.Entry { return []service.Entry{{Name: name, Open: open}} }
	return slices.Concat(
		named("web console", console.Open),
		named("API", serveAPI),
		named("node API", nodeapi.Open),
		named("admin API", adminapi.Open),
		named("lockouts", lockouts.Open),
		named("adoption", adoption.Open),
		named("encryption", encryption.Open),
		named("site name", site.Open),
		named("site file", sitefile.Open),
		[]service.Entry{schemas.Entry()},
		[]service.Entry{kafkaapi.Entry()},
		named("queues", queues.Open),
		named("znode API", znodeapi.Open),
		mqtt.Entries(),
		[]service.Entry{connectors.Entry()},
		[]service.Entry{recording.Entry()}, // needs MQTT and connectors
		named("support bundle", support.Open),
		named("image updates", updates.Open),
		named("fleet", fleet.Open), // needs the lockouts, the site file and the two above
		[]service.Entry{auditapi.Entry()},
		named("notifications", notify.Open),
		named("floating address", floatingip.Open),
		named("provisioning", provision.Open), // needs the site file, and stops before what that changes
	)
}
