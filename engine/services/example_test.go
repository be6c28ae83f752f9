package services_test

import (
	"context"
	"errors"
	"net/http"

	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/outbound"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/table"
)

// The probe has no URL. Grade: note.
const codeProbeUnset doctor.Code = "probe-unset"

type probe struct {
	env   *service.Env
	store *table.Settings
}

type probeSettings struct {
	Config map[string]string `json:"config"`
}

// Open implements service.Open.
func Open(_ service.Config, env *service.Env) (service.Service, error) {
	url := settings.Setting{Name: "url", Required: true, Secret: true, Check: outbound.CheckHTTPURL}
	store := table.SingleSettings(env, "/cairn/secret/probe/settings", outbound.HTTPSchema("probe", url))
	p := probe{env, store}
	return service.Service{Routes: p.addRoutes, Findings: p.findings, Backup: store, Kinds: store.Kinds()}, nil
}

func (p probe) addRoutes(t *route.Table) {
	route.Handle(t, route.Route{
		ID: "setProbe", Method: http.MethodPut, Path: "/probe",
		Tag: "Probe", Summary: "Set the probe's settings", Access: route.Admins,
	}, p.set)
	route.Handle(t, route.Route{
		ID: "runProbe", Method: http.MethodPost, Path: "/probe/run",
		Tag: "Probe", Summary: "Request the probe's URL", Access: route.Admins,
	}, p.run)
}

func (p probe) set(ctx context.Context, in *struct{ Body probeSettings }) (route.None, error) {
	err := p.store.Put(ctx, "", in.Body.Config)
	return route.None{}, route.ChangeProblem(route.SettingsProblem(err))
}

func (p probe) run(ctx context.Context, _ *struct{}) (route.None, error) {
	config, err := p.store.Config("")
	if err == nil {
		remote := p.env.Remote(config)
		err = remote.Send(ctx, http.MethodGet, config.String("url"), nil, nil)
	}
	return route.None{}, route.ChangeProblem(err)
}

func (p probe) findings() []doctor.Finding {
	if _, err := p.store.Config(""); !errors.Is(err, table.ErrNotFound) {
		return nil
	}
	return []doctor.Finding{{Grade: doctor.Note, Code: codeProbeUnset, Text: "the probe has no URL"}}
}
