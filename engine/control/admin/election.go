package admin

import (
	"net/http"
	"slices"

	"cairn/engine/control/metastore"
	"cairn/engine/httpserver"
)

// AfterElections returns the sections with every command waiting at the gate. Routes that only report a
// state do not wait, because they must work without a quorum.
func AfterElections(gate *metastore.Gate, sections []httpserver.Section) []httpserver.Section {
	sections = slices.Clone(sections)
	for i, s := range sections {
		if command, ok := s.Handler.(httpserver.Command); ok {
			sections[i].Handler = httpserver.Command(func(w http.ResponseWriter, r *http.Request) {
				command(w, r.WithContext(gate.Admit(r.Context())))
			})
		}
	}
	return sections
}
