// Package transformapi has the routes of the HTTP API for transforms and their models. Admins manage
// all of them, and other users their own. Viewers see the status of all, but no steps.
//
// The package decides who owns what. Package transform checks the rights to topics, also for requests
// that come through the connectors' routes. This package has no state and starts no goroutine.
package transformapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/connectapi"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform"
)

const (
	// changeTimeout leaves the time to validate steps and to create topics.
	changeTimeout = time.Minute
	uploadTimeout = 10 * time.Minute
)

type routes struct {
	runtime      *connect.Runtime
	node         *transform.Node
	typ          *task.Type
	describeLoss connectapi.LossFunc
}

// Routes adds the routes to the table.
func Routes(t *route.Table, runtime *connect.Runtime, node *transform.Node, describeLoss connectapi.LossFunc) {
	c := routes{runtime, node, transform.Type(nil), describeLoss}
	newRoute := func(id, method, path, summary string) route.Route {
		r := route.Route{ID: id, Method: method, Path: path, Summary: summary, Tag: "Transforms", Access: route.Kafka}
		if method != http.MethodGet {
			r.Timeout = changeTimeout
		}
		return r
	}
	const one, model = "/transforms/{name}", "/models/{name}"
	route.Handle(t, newRoute("listTransforms", http.MethodGet, "/transforms", "List the transforms that the caller may see"), c.list)
	r := newRoute("createTransform", http.MethodPost, "/transforms", "Create a transform, which runs with the caller's ACLs")
	r.Status = http.StatusCreated
	route.Handle(t, r, c.create)
	route.Handle(t, newRoute("getTransform", http.MethodGet, one, "Get a transform's definition and progress"), c.get)
	route.Handle(t, newRoute("updateTransform", http.MethodPatch, one, "Change a transform, which keeps its position"), c.update)
	route.Handle(t, newRoute("previewTransformLoss", http.MethodPost, one+"/loss-previews", "Check a change of a transform, and describe what it would lose"), c.previewLoss)
	route.Handle(t, newRoute("deleteTransform", http.MethodDelete, one, "Delete a transform, with its position and state"), c.action(runtime.Delete))
	route.Handle(t, newRoute("pauseTransform", http.MethodPost, one+"/pause", "Pause a transform"), c.action(c.pause))
	route.Handle(t, newRoute("resumeTransform", http.MethodPost, one+"/resume", "Resume a paused transform, or restart a failed one"), c.action(c.resume))
	route.Handle(t, newRoute("acknowledgeTransform", http.MethodPost, one+"/acknowledge", "Clear the findings about a transform's lost or altered records"), c.action(runtime.Acknowledge))
	r = newRoute("previewTransform", http.MethodPost, "/transform-previews", "Run steps on given or recent records, and write nothing")
	r.Timeout, r.BodyBytesMax = limits.PreviewTime, 2*limits.PreviewBytesMax
	route.Handle(t, r, c.preview)

	route.Handle(t, newRoute("listModels", http.MethodGet, "/models", "List the models that the caller may see"), c.listModels)
	route.Handle(t, newRoute("getModel", http.MethodGet, model, "Describe a model"), c.getModel)
	r = newRoute("putModel", http.MethodPut, model, "Upload an ONNX model, or replace it in the running transforms")
	r.Timeout, r.BodyBytesMax, r.Consumes = uploadTimeout, limits.ModelBytesMax, []string{"application/octet-stream"}
	route.Handle(t, r, c.putModel)
	route.Handle(t, newRoute("deleteModel", http.MethodDelete, model, "Delete a model that no transform uses"), c.deleteModel)
}

// TransformName is the input of a route for one transform or model.
type TransformName struct {
	Name string `path:"name"`
}

func (c routes) caller(ctx context.Context) *transform.Caller {
	who := route.CallerOf(ctx)
	return new(c.node.CallerOf(&who.Principal, who.Role, func() bool { return route.IsOperator(ctx) }))
}

// author returns the caller of a request that changes something.
func (c routes) author(ctx context.Context) (*transform.Caller, error) {
	caller := c.caller(ctx)
	return caller, c.node.Enroll(ctx, caller)
}

// problemOf gives a status to an error. It returns nil for nil.
func problemOf(err error) error {
	wrong := settings.SettingErrors(err)
	problem := func(status int, code string) error {
		p := route.Errorf(status, code, "%v", err)
		var lines []string
		for _, e := range wrong {
			field := fieldOf(e.Setting)
			p.Details, lines = append(p.Details, route.ProblemDetail{Location: "body." + field, Message: e.Message}), append(lines, field+": "+e.Message)
			p.Message = strings.Join(lines, "\n")
		}
		return p
	}
	switch {
	case errors.Is(err, connect.ErrChanged):
		return route.VersionConflict("the transform")
	case errors.Is(err, transform.ErrDenied):
		return problem(http.StatusForbidden, "forbidden")
	case errors.Is(err, transform.ErrTooMany), errors.Is(err, connect.ErrTooMany):
		return problem(http.StatusConflict, "too_many_transforms")
	case len(wrong) > 0:
		return problem(http.StatusBadRequest, "invalid_transform")
	case errors.Is(err, connect.ErrNotFound):
		return route.Errorf(http.StatusNotFound, "transform_not_found", "no such transform")
	case errors.Is(err, connect.ErrExists):
		return route.Errorf(http.StatusConflict, "transform_exists", "a transform or a connector of this name already exists")
	case errors.Is(err, connect.ErrReadOnly):
		return problem(http.StatusConflict, "transform_read_only")
	case errors.Is(err, connect.ErrUnavailable):
		return route.WithStatus(http.StatusServiceUnavailable, err)
	}
	return err
}

// fieldOf returns the field of a request's body that stands for a setting.
func fieldOf(setting string) string {
	switch setting {
	case task.DeadLettersSetting:
		return "dead_letters"
	case transform.StartSetting:
		return "start"
	case transform.IntervalSetting:
		return "commit_interval_ms"
	}
	if strings.HasPrefix(setting, "creator.") {
		return "creator"
	}
	return setting
}
