package transformapi

import (
	"context"
	"errors"
	"io"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connectors/transform"
)

// transforms are the stored transforms. The two lists have the same order.
type transforms struct {
	infos []connect.Info
	specs []transform.Spec
}

func (c routes) transforms(ctx context.Context) (all transforms, err error) {
	connectors, err := c.runtime.List(ctx)
	for i := range connectors {
		if info := &connectors[i]; info.Type == transform.TypeName {
			all.infos, all.specs = append(all.infos, *info), append(all.specs, c.specOf(info))
		}
	}
	return all, err
}

func (all *transforms) describe(caller *transform.Caller, name string, m *transform.Model) v1.Model {
	out := v1.Model{
		Name: name, Version: m.Version, Bytes: route.Int64(m.Bytes), SHA256: m.SHA256, Features: int32(m.Features), Outputs: append([]string{}, m.Outputs...), Operators: append([]string{}, m.Operators...),
		Owner: m.Owner, UploadedMs: route.Int64(m.Uploaded), UsedBy: []string{},
	}
	for i := range all.specs {
		if all.specs[i].Uses(name) && visible(caller, &all.infos[i]) {
			out.UsedBy = append(out.UsedBy, all.infos[i].Name)
		}
	}
	return out
}

func (c routes) visibleModels(ctx context.Context) (list []v1.Model, err error) {
	all, err := c.transforms(ctx)
	if err != nil {
		return nil, problemOf(err)
	}
	models, err := c.node.Models(ctx)
	caller := c.caller(ctx)
	for name, m := range models {
		if caller.Viewer || caller.Owns(transform.OwnerOf(&m)) {
			list = append(list, all.describe(caller, name, &m))
		}
	}
	return list, err
}

func (c routes) listModels(ctx context.Context, in *route.PageRequest) (route.Page[v1.Model], error) {
	list, err := c.visibleModels(ctx)
	if err != nil {
		return route.Page[v1.Model]{}, err
	}
	return route.Paginate(*in, list, func(m v1.Model) string { return m.Name })
}

func (c routes) getModel(ctx context.Context, in *TransformName) (v1.Model, error) {
	list, err := c.visibleModels(ctx)
	if err != nil {
		return v1.Model{}, err
	}
	for _, m := range list {
		if m.Name == in.Name {
			return m, nil
		}
	}
	return v1.Model{}, modelProblemOf(transform.ErrNoModel)
}

func (c routes) putModel(ctx context.Context, in *struct {
	TransformName
	RawBody io.Reader
},
) (v1.Model, error) {
	caller, err := c.author(ctx)
	if err != nil {
		return v1.Model{}, problemOf(err)
	}
	if stored.CheckName(in.Name) != nil {
		return v1.Model{}, route.Invalid("%.120q is not a model's name: use 1 to %d letters, digits, '.', '_' and '-', and do not begin with '.' or '-'",
			in.Name, limits.ConnectorNameBytesMax)
	}
	all, err := c.transforms(ctx)
	if err != nil {
		return v1.Model{}, problemOf(err)
	}
	m, err := c.node.PutModel(ctx, caller, in.Name, in.RawBody, all.specs)
	return all.describe(caller, in.Name, &m), modelProblemOf(err)
}

func (c routes) deleteModel(ctx context.Context, in *TransformName) (route.None, error) {
	var all transforms
	caller, err := c.author(ctx)
	if err == nil {
		all, err = c.transforms(ctx)
	}
	if err == nil {
		err = c.node.DeleteModel(ctx, caller, in.Name, all.specs)
	}
	return route.None{}, modelProblemOf(err)
}

func modelProblemOf(err error) error {
	switch {
	case errors.Is(err, transform.ErrNoModel):
		return route.Errorf(http.StatusNotFound, "model_not_found", "%v", err)
	case errors.Is(err, transform.ErrInvalidModel):
		return route.Errorf(http.StatusBadRequest, "invalid_model", "%v", err)
	case errors.Is(err, transform.ErrModelInUse):
		return route.Errorf(http.StatusConflict, "model_in_use", "%v", err)
	case errors.Is(err, transform.ErrTooMany):
		return route.Errorf(http.StatusConflict, "too_many_models", "%v", err)
	}
	return problemOf(err)
}
