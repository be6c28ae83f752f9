package services

import (
	"cairn/engine/console"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/platform/appliance/status"
)

// applianceOf returns nil unless the routes are those of the cairn image.
func applianceOf(sections []console.Section) *nodeapi.Appliance {
	for _, s := range sections {
		if h, ok := s.Handler.(status.MachineHandler); ok {
			return (*nodeapi.Appliance)(&h.Operations)
		}
	}
	return nil
}
