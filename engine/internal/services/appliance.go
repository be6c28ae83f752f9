package services

import (
	"net/http"

	"cairn/engine/console"
	"cairn/engine/internal/services/api/nodeapi"
)

// applianceOf returns nil unless the routes are those of the cairn image.
func applianceOf(sections []console.Section) *nodeapi.Appliance {
	pages := map[string]http.Handler{}
	for _, s := range sections {
		pages[s.Path] = s.Handler
	}
	return nodeapi.ApplianceOf(pages)
}
