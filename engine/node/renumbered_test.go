package node

import (
	"testing"

	"cairn/engine/link"
)

// A router gives all machines other addresses, and their own files say so. The ensemble's
// configuration still names the old ones, which no interface has any more. The servers find each
// other at the new ones.
func TestServersThatWereGivenOtherAddresses(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		s := newServers(t, 3)
		s.reconfigurable()
		for id := uint64(1); id <= 3; id++ {
			s.open(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.ready(id)
		}
		c := s.client()
		s.write(c, "/before")
		addresses := map[uint64]string{}
		for id, cfg := range s.configs {
			addresses[id] = cfg.Ensemble.Listen
		}
		s.moveAll(c, addresses, s.reserve()) // from now on the configuration counts, and not the files
		c.Close()
		for id := uint64(1); id <= 3; id++ {
			s.stop(id)
			s.gone.Store(addresses[id], true)
			addresses[id] = s.reserve()
		}
		for id, cfg := range s.configs {
			e := *cfg.Ensemble
			e.Listen, e.Peers, e.Servers.Servers = addresses[id], link.Peers{}, nil
			for other := uint64(1); other <= 3; other++ {
				e.Servers.Servers = append(e.Servers.Servers, serverLine(t, other, addresses[other]))
				if other != id {
					e.Peers[other] = []string{addresses[other]}
				}
			}
			cfg.Ensemble = &e
			s.configs[id] = cfg
		}
		for id := uint64(1); id <= 3; id++ {
			s.open(id)
		}
		for id := uint64(1); id <= 3; id++ {
			s.ready(id)
		}
		c = s.client()
		s.write(c, "/after")
		for id := uint64(1); id <= 3; id++ {
			s.shows(id, "/before")
			s.shows(id, "/after")
		}
	})
}
