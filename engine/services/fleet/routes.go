package fleet

import (
	"context"
	"fmt"
	"net/http"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/fleet/centre"
	"cairn/engine/services/fleet/reporter"
)

type routes struct {
	store    *table.Settings
	reporter *reporter.Reporter
	monitor  *centre.Monitor
}

func (r routes) add(t *api.Table) {
	route := func(id, method, path, summary string, rule api.Access) api.Route {
		return api.Route{ID: id, Method: method, Path: path, Summary: summary, Tag: "Fleet", Access: rule}
	}
	api.Handle(t, route("listFleetSites", http.MethodGet, "/fleet/sites", "List the sites that report to this cluster", api.Viewers), r.listSites)
	api.Handle(t, route("getFleetLink", http.MethodGet, "/fleet/link", "Get the settings and the status of this site's reports", api.Admins), r.getLink)
	api.Handle(t, route("setFleetLink", http.MethodPut, "/fleet/link", "Make this cluster report to a centre", api.Admins), r.setLink)
	api.Handle(t, route("deleteFleetLink", http.MethodDelete, "/fleet/link", "Stop reporting, and delete the login", api.Admins), r.deleteLink)
	probe := route("probeFleetLink", http.MethodPost, "/fleet/link/probe", "Check that this node can log in to the centre, or could in the last minute", api.Admins)
	probe.Timeout = reporter.ProbeTimeout
	api.Handle(t, probe, r.probeLink)
}

func (r routes) listSites(ctx context.Context, in *struct{ api.PageRequest }) (api.Page[v1.FleetSite], error) {
	sites, err := r.monitor.Sites(ctx)
	if err != nil {
		return api.Page[v1.FleetSite]{}, api.WithStatus(http.StatusServiceUnavailable, fmt.Errorf("read the sites' reports: %w", err))
	}
	return api.Paginate(in.PageRequest, sites, func(s v1.FleetSite) string { return s.Name })
}

func (r routes) getLink(ctx context.Context, _ *struct{}) (v1.FleetLink, error) {
	return r.reporter.Link(ctx), nil
}

func (r routes) setLink(ctx context.Context, in *struct{ Body v1.FleetLinkSettings }) (api.None, error) {
	err := r.store.Put(ctx, "", in.Body.Settings)
	if settings.SettingErrors(err) != nil {
		return api.None{}, api.Invalid("%v", err)
	}
	return api.None{}, api.ChangeProblem(err)
}

func (r routes) deleteLink(ctx context.Context, _ *struct{}) (api.None, error) {
	_, err := r.store.Delete(ctx, "")
	return api.None{}, api.ChangeProblem(err)
}

func (r routes) probeLink(ctx context.Context, _ *struct{}) (api.None, error) {
	if err := r.reporter.ProbeUnlessRecent(ctx); err != nil {
		return api.None{}, api.WithStatus(http.StatusConflict, err)
	}
	return api.None{}, nil
}
