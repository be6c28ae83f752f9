package connectors

import (
	"context"
	"encoding/json"
	"slices"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/servicekit/remotekafka"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/connect"
)

// fleetFigures adds the backlogs, the age of the newest backup at any target, and the CAs that
// links trust.
func fleetFigures(runtime *connect.Runtime) service.FleetFigures {
	return func(ctx context.Context, r *api.FleetReport) {
		statuses, err := runtime.Statuses(ctx)
		if err != nil {
			r.TrustPartial = true
		}
		addConnectors(r, statuses)
	}
}

func addConnectors(r *api.FleetReport, statuses []connect.Status) {
	for _, s := range statuses {
		if s.Config["bootstrap.servers"] != "" || s.Config["url"] != "" { // the centre also serves MQTT and HTTP
			addTrust(r, &s.Info)
		}
		for _, t := range s.Tasks {
			if s.Type == "backup" {
				addBackup(r, t.Details)
				continue
			}
			r.BacklogRecords += api.Int64(t.Counters.BacklogRecords)
			r.BacklogBytes += api.Int64(t.Counters.BacklogBytes)
		}
	}
}

func addTrust(r *api.FleetReport, c *connect.Info) {
	t, complete := remotekafka.TrustOf(c.Config)
	r.TrustPartial = r.TrustPartial || !complete
	same := func(other api.FleetTrust) bool { return fleet.SameTrust(t, other) }
	if !same(api.FleetTrust{}) && !slices.ContainsFunc(r.Trust, same) {
		r.Trust = append(r.Trust, t)
	}
}

func addBackup(r *api.FleetReport, details json.RawMessage) {
	var last struct {
		Age *api.Int64 `json:"age_seconds"`
	}
	if json.Unmarshal(details, &last) == nil && last.Age != nil && (r.BackupAgeSeconds == nil || *last.Age < *r.BackupAgeSeconds) {
		r.BackupAgeSeconds = last.Age
	}
}
