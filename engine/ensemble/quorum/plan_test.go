package quorum

import (
	"reflect"
	"slices"
	"testing"
)

func TestVotersLeaveOnlyIfALiveMajorityRemains(t *testing.T) {
	type ids = []uint64
	for name, c := range map[string]struct {
		configured, live ids
		now              Membership
		want             Step
		settled          bool
	}{
		"two of three are live":       {ids{1, 2, 3}, ids{1, 2}, Membership{Voters: ids{1, 2, 3, 4}}, Step{Remove: ids{4}}, false},
		"one of three is live":        {ids{1, 2, 3}, ids{1, 4}, Membership{Voters: ids{1, 2, 3, 4}}, Step{}, false},
		"the successors are offline":  {ids{1, 2, 3}, ids{1, 4}, Membership{ids{1, 4}, ids{2, 3}}, Step{}, false},
		"one successor is live":       {ids{1, 2, 3}, ids{1, 2}, Membership{ids{1, 4}, ids{2, 3}}, Step{Promote: ids{2}, Remove: ids{4}}, false},
		"a learner needs no majority": {ids{1, 2, 3}, ids{1}, Membership{ids{1, 2, 3}, ids{4}}, Step{Remove: ids{4}}, true},
	} {
		config, roster := Config{Servers: []Server{{ID: 9}}}, Found(c.configured, nil, nil) // server 9 has no raft ID yet
		for _, id := range c.configured {
			config.Servers = append(config.Servers, Server{ID: int64(id)})
		}
		peers := Peers{Live: func(id uint64) bool { return slices.Contains(c.live, id) }, Near: func(uint64) bool { return true }}
		if got := Next(config, roster, c.now, peers); !reflect.DeepEqual(got, c.want) || Settled(config, roster, c.now.Voters, nil) != c.settled {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
