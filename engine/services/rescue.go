package services

import (
	"log/slog"
	"time"

	"cairn/engine/auth"
	"cairn/engine/httpserver"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/console"
	"cairn/engine/services/httpapi/nodeapi"
	"cairn/platform/appliance/status"
	"cairn/platform/clock"
)

// ConsoleSections returns the routes of the web console, which need no node. The first has its files.
func ConsoleSections() []httpserver.Section { return console.Sections() }

// RescueSections returns the part of the API that works on a machine that has no cluster yet.
func RescueSections(
	machine *status.Operations, users *auth.Users, wall clock.Clock, log *slog.Logger, problem func() error,
) (sections []httpserver.Section) {
	routes := route.New(route.Config{
		Appliance: true, Waiting: problem, Routes: func(t *route.Table) { nodeapi.AddApplianceRoutes(t, machine, wall) },
	}, route.Deps{
		Host: host.New(host.Config{}, host.Deps{Users: users}), Users: users, Log: log,
		Now: func() time.Duration { return wall.Now().Mono },
	})
	for _, path := range []string{"/session", "/session/", "/appliance", "/appliance/", "/downloads", "/downloads/"} {
		sections = append(sections, httpserver.Section{Path: route.Prefix + path, Router: routes})
	}
	return sections
}
