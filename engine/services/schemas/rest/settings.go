package rest

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/services/schemas/subjects"
)

// inherits reports whether the response may have settings that are not set on the subject itself.
func (q *request) inherits() bool { return q.subject == subjects.Global || q.flag("defaultToGlobal") }

func getConfig(ctx context.Context, q *request) (any, error) {
	settings, err := q.Settings(ctx, q.subject)
	if err == nil && settings.OwnConfig == (subjects.Config{}) && !q.inherits() {
		err = subjects.LevelNotConfigured.Errorf("Subject '%.300s' does not have subject-level compatibility configured", q.subject)
	}
	return settings.Config, err
}

func putConfig(ctx context.Context, q *request) (any, error) {
	var body map[string]json.RawMessage
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	var change subjects.Change
	for name, value := range body {
		var err error
		switch {
		case subjects.IsEmptyJSON(value):
		case name == "compatibility", name == "compatibilityLevel" && subjects.IsEmptyJSON(body["compatibility"]):
			change.Compatibility, err = subjects.ParseLevel(strings.Trim(string(value), `"`))
		case name == "normalize" && json.Unmarshal(value, &change.Normalize) == nil:
		case name != "compatibilityLevel" && string(value) != "false" && string(value) != `""`:
			err = errUnprocessable(fmt.Sprintf("Unsupported setting %.60q: use compatibility, or normalize with true or false", name))
		}
		if err != nil {
			return nil, err
		}
	}
	settings, err := q.Configure(ctx, q.subject, change)
	return struct {
		Level     string `json:"compatibility"`
		Normalize *bool  `json:"normalize,omitempty"`
	}(settings.Config), err
}

// deleteConfig responds with the configuration that it has removed.
func deleteConfig(ctx context.Context, q *request) (any, error) {
	before, err := q.Settings(ctx, q.subject)
	if err == nil {
		_, err = q.Configure(ctx, q.subject, subjects.Change{SchemaSettings: v1.SchemaSettings{Compatibility: v1.SchemaDefault}})
	}
	return before.Config, err
}

func getMode(ctx context.Context, q *request) (any, error) {
	settings, err := q.Settings(ctx, q.subject)
	if err == nil && settings.OwnMode == "" && !q.inherits() {
		_, err = q.Versions(ctx, q.subject, true)
	}
	return object{"mode": settings.Mode}, err
}

func putMode(ctx context.Context, q *request) (any, error) {
	var body struct {
		Mode string `json:"mode"`
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.Mode == "" {
		return nil, subjects.InvalidMode.Errorf(`Invalid request: the body needs the member "mode"`)
	}
	settings, err := q.Configure(ctx, q.subject, subjects.Change{SchemaSettings: v1.SchemaSettings{Mode: body.Mode, Force: q.flag("force")}})
	return object{"mode": settings.Mode}, err
}

// deleteMode responds with the mode that it has removed.
func deleteMode(ctx context.Context, q *request) (any, error) {
	before, err := q.Settings(ctx, q.subject)
	if err == nil {
		_, err = q.Configure(ctx, q.subject, subjects.Change{SchemaSettings: v1.SchemaSettings{Mode: v1.SchemaDefault}})
	}
	return object{"mode": before.Mode}, err
}
