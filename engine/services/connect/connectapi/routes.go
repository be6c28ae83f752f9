// Package connectapi has the routes of the HTTP API for connectors. Viewers may see a connector's
// state. Only admins may see or change its settings, because a connector has full access to Kafka and
// makes the node open connections.
//
// The package has no state and starts no goroutine.
package connectapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
)

// testTimeout leaves a test the time to wait for several connections.
const testTimeout = 90 * time.Second

type routes struct{ runtime *connect.Runtime }

// Routes adds the routes to the table.
func Routes(t *api.Table, runtime *connect.Runtime) {
	c := routes{runtime}
	route := func(id, method, path, summary string, access api.Access) api.Route {
		return api.Route{ID: id, Method: method, Path: path, Summary: summary, Tag: "Connectors", Access: access, BodyBytesMax: limits.ConnectBodyBytesMax}
	}
	const one = "/connectors/{name}"
	api.Handle(t, route("listConnectorTypes", http.MethodGet, "/connector-types", "List the connector types and their settings", api.Viewers), c.listTypes)
	api.Handle(t, route("listConnectors", http.MethodGet, "/connectors", "List the connectors and their states", api.Viewers), c.list)
	r := route("createConnector", http.MethodPost, "/connectors", "Create a connector", api.Admins)
	r.Status = http.StatusCreated
	api.Handle(t, r, c.create)
	api.Handle(t, route("getConnector", http.MethodGet, one, "Get a connector's state", api.Viewers), c.get)
	api.Handle(t, route("deleteConnector", http.MethodDelete, one, "Delete a connector and its positions", api.Admins), c.remove)
	api.Handle(t, route("getConnectorConfig", http.MethodGet, one+"/config", "Get a connector's settings, with secrets masked", api.Admins), c.getConfig)
	api.Handle(t, route("replaceConnectorConfig", http.MethodPut, one+"/config", "Replace a connector's settings", api.Admins), c.replaceConfig)
	api.Handle(t, route("updateConnectorConfig", http.MethodPatch, one+"/config", "Change some of a connector's settings", api.Admins), c.updateConfig)
	api.Handle(t, route("pauseConnector", http.MethodPost, one+"/pause", "Pause a connector", api.Admins), c.setTarget(connect.Paused))
	api.Handle(t, route("resumeConnector", http.MethodPost, one+"/resume", "Resume a paused or stopped connector", api.Admins), c.setTarget(connect.Running))
	api.Handle(t, route("stopConnector", http.MethodPost, one+"/stop", "Stop a connector, so that its offsets can be changed", api.Admins), c.setTarget(connect.Stopped))
	api.Handle(t, route("restartConnector", http.MethodPost, one+"/restart", "Restart a connector's tasks", api.Admins), c.restart)
	api.Handle(t, route("acknowledgeConnector", http.MethodPost, one+"/acknowledge", "Clear the findings about a connector's lost or repeated records", api.Admins), c.acknowledge)
	api.Handle(t, route("listBacklogs", http.MethodGet, "/connector-backlogs", "Count the records that connectors have yet to process", api.Viewers), c.backlogs)
	api.Handle(t, route("previewConnectorLoss", http.MethodPost, one+"/loss-previews", "Count the backlog that a change of settings would abandon", api.Admins), c.previewLoss)
	r = route("testConnector", http.MethodPost, one+"/test", "Test a connector's connections and permissions", api.Admins)
	r.Timeout = testTimeout
	api.Handle(t, r, c.testStored)
	r = route("testConnectorConfig", http.MethodPost, "/connector-tests", "Test settings without saving them", api.Admins)
	r.Timeout = testTimeout
	api.Handle(t, r, c.testConfig)
	api.Handle(t, route("validateConnectorConfig", http.MethodPost, "/connector-validations", "Validate settings without saving them or connecting", api.Admins), c.validate)
}

func (c routes) validate(_ context.Context, in *struct{ Body v1.ConnectorCreation }) (api.None, error) {
	config, err := merged(&in.Body.ConnectorSettings)
	if err != nil {
		return api.None{}, err
	}
	config[task.NameSetting] = in.Body.Name
	_, err = c.runtime.Validate(config)
	return api.None{}, ProblemOf(err)
}

// ConnectorName is the input of a route for one connector.
type ConnectorName struct {
	Name string `path:"name"`
}

func (c routes) remove(ctx context.Context, in *ConnectorName) (api.None, error) {
	return api.None{}, ProblemOf(c.runtime.Delete(ctx, in.Name))
}

func (c routes) setTarget(target connect.State) func(context.Context, *ConnectorName) (api.None, error) {
	return func(ctx context.Context, in *ConnectorName) (api.None, error) {
		return api.None{}, ProblemOf(c.runtime.SetTarget(ctx, in.Name, target))
	}
}

func (c routes) restart(ctx context.Context, in *ConnectorName) (api.None, error) {
	return api.None{}, ProblemOf(c.runtime.Restart(ctx, in.Name, connect.Restart{Task: connect.AllTasks}))
}

func (c routes) acknowledge(ctx context.Context, in *ConnectorName) (api.None, error) {
	return api.None{}, ProblemOf(c.runtime.Acknowledge(ctx, in.Name))
}

// ProblemOf gives a status to an error of the connector runtime. It returns nil for nil.
func ProblemOf(err error) error {
	switch {
	case settings.SettingErrors(err) != nil:
		return api.SettingsProblem(err)
	case errors.Is(err, connect.ErrNotFound):
		return api.Errorf(http.StatusNotFound, "connector_not_found", "%v", err)
	case errors.Is(err, connect.ErrExists):
		return api.Errorf(http.StatusConflict, "connector_exists", "%v", err)
	case errors.Is(err, connect.ErrReadOnly):
		return api.Errorf(http.StatusConflict, "connector_read_only", "%v", err)
	case errors.Is(err, connect.ErrTooMany):
		return api.Errorf(http.StatusConflict, "too_many_connectors", "%v", err)
	case errors.Is(err, connect.ErrNotStopped), errors.Is(err, connect.ErrUnsupported):
		return api.Invalid("%v", err)
	case errors.Is(err, connect.ErrUnavailable):
		return api.WithStatus(http.StatusServiceUnavailable, err)
	}
	return err
}
