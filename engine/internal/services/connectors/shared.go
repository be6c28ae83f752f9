package connectors

import "cairn/engine/internal/services/connect"

// Shared returns a hook that acts like h, which may be nil, and a function that returns the runtime to
// the services that open after this one.
func (h *Hook) Shared() (*Hook, func() *connect.Runtime) {
	if h == nil {
		h = &Hook{Configure: func(*connect.Config) {}, Opened: func(*connect.Runtime) {}}
	}
	var runtime *connect.Runtime
	opened := func(r *connect.Runtime) {
		runtime = r
		h.Opened(r)
	}
	return &Hook{Configure: h.Configure, Opened: opened}, func() *connect.Runtime { return runtime }
}
