package connectors

import (
	"context"
	"encoding/json"

	"cairn/engine/servicekit/service"
	"cairn/engine/services/connect"
)

// supportFile has each connector's masked settings, states and counters. It omits the tasks' texts
// and details, which can quote records. The nodes' findings name the errors.
func supportFile(runtime *connect.Runtime) service.SupportFile {
	type connector struct {
		Settings map[string]string    `json:"settings"`
		State    connect.State        `json:"state"`
		Tasks    []connect.TaskStatus `json:"tasks"`
	}
	return service.SupportFile{Name: "connectors.json", Read: func(ctx context.Context) ([]byte, error) {
		statuses, err := runtime.Statuses(ctx)
		if err != nil {
			return nil, err
		}
		all := map[string]connector{}
		for _, s := range statuses {
			c := connector{Settings: s.Config, State: s.Target}
			for _, t := range s.Tasks {
				c.Tasks = append(c.Tasks, connect.TaskStatus{ID: t.ID, Node: t.Node, State: t.State, Since: t.Since, Restarts: t.Restarts, Counters: t.Counters})
			}
			all[s.Name] = c
		}
		return json.MarshalIndent(all, "", "  ")
	}}
}
