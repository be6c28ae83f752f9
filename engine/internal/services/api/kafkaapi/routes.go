// Package kafkaapi has the routes of the HTTP API that use Kafka. Its handlers are Kafka clients with
// the caller's rights. The package must not read the broker's state in any other way.
package kafkaapi

import "cairn/engine/internal/services/api"

// Routes adds the Kafka routes to the table.
func Routes(_ *api.Table) {}
