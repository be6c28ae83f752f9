package setup

import "time"

// ownerClock is the time of the owner's browser at an uptime of this machine.
type ownerClock struct {
	ms     int64 // Unix milliseconds, or 0 if the browser sent none
	uptime time.Duration
}

func (c ownerClock) at(uptime time.Duration) int64 {
	if c.ms == 0 {
		return 0
	}
	return c.ms + (uptime - c.uptime).Milliseconds()
}

// setClock gives the machine the time of its reservation, before its node stamps anything. The caller
// holds mu.
func (s *Server) setClock() {
	ms := s.reserved.at(s.deps.Uptime())
	if ms == 0 {
		return
	}
	if err := s.deps.SetClock(time.UnixMilli(ms)); err != nil { // as when the clock follows NTP
		s.deps.Log.Info("the clock was not set to the browser's time", "error", err)
	}
}
