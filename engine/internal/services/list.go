package services

import (
	"cairn/engine/internal/services/api/adminapi"
	"cairn/engine/internal/services/api/auditapi"
	"cairn/engine/internal/services/api/kafkaapi"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/internal/services/api/znodeapi"
	"cairn/engine/internal/services/connect/builtin"
	"cairn/engine/internal/services/connectors"
	"cairn/engine/internal/services/fleet"
	"cairn/engine/internal/services/floatingip"
	"cairn/engine/internal/services/mqtt"
	"cairn/engine/internal/services/mqtt/acls"
	"cairn/engine/internal/services/mqtt/gateway"
	"cairn/engine/internal/services/mqtt/mqttapi"
	"cairn/engine/internal/services/mqtt/recording"
	"cairn/engine/internal/services/mqtt/server"
	"cairn/engine/internal/services/notify"
	"cairn/engine/internal/services/queues"
	"cairn/engine/internal/services/schemas"
	"cairn/engine/internal/services/service"
	"cairn/engine/internal/services/site"
	"cairn/engine/internal/services/sitefile"
	"cairn/engine/internal/services/ui"
)

// Entry names a service.
type Entry struct {
	Name string
	Open service.Open
}

// List returns the services of every node. They open in this order, and close in reverse. The hook
// is nil except in tests.
func List(hook *connectors.Hook) []Entry {
	hook, runtime := hook.Shared()
	srv := server.New()
	return []Entry{
		{"web console", ui.Open},
		{"API", serveAPI},
		{"node API", nodeapi.Open},
		{"admin API", adminapi.Open},
		{"site name", site.Open},
		{"site file", sitefile.Open(recording.DefaultTopic)},
		{"schema registry", schemas.Open},
		{"Kafka API", kafkaapi.Open},
		{"queues", queues.Open},
		{"znode API", znodeapi.Open},
		{"MQTT", mqtt.Open(srv)},
		{"MQTT listeners", gateway.Open(srv)},
		{"MQTT ACLs", acls.Open},
		{"connectors", hook.Open(builtin.MQTT{Server: srv})},
		{"MQTT recording", recording.Open(srv, runtime)},
		{"MQTT API", mqttapi.Open(srv)},
		{"fleet", fleet.Open(runtime)},
		{"audit", auditapi.Open},
		{"notifications", notify.Open},
		{"floating address", floatingip.Open},
	}
}
