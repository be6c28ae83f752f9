package stages

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

func TestSizes(t *testing.T) {
	for list, want := range map[string]string{"1,10%,100%": "[1 5 41]", "1, 1 %, 500": "[1 41]", "50%": "[21]", "": "[]", "0": "[]", "1,101%": "[]", "all": "[]"} {
		if got, err := Sizes(list, 41); fmt.Sprint(got) != want || (err != nil) != (got == nil) {
			t.Errorf("%q: %v, %v", list, got, err)
		}
	}
}

// Sites come and go, and the command may end after any order that it sends.
func TestAGoodOrderReachesAllAndABadOneOnlyTheFirst(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		sites, result := make([]Progress, 2+random.IntN(30)), []Progress{Kept, Failed}[seed%2]
		for i := range sites {
			sites[i] = Progress(random.IntN(2))
		}
		sizes, _ := Sizes("1,25%,100%", len(sites))
		action, sent := Wait, 0
		for step := 0; step < 1e5 && action != Done && action != Stop; step++ {
			var next []int
			action, next = Next(sizes, sites)
			if action == Send || action == Soak {
				if limit := sizes[slices.IndexFunc(sizes, func(n int) bool { return n > sent })]; (action == Send) != (sent == 0) || (sent+len(next) > limit && slices.Contains(sites, Online)) {
					t.Fatalf("seed %d: %v sends to %v of %v", seed, action, next, sites)
				}
				for _, i := range next[:1+random.IntN(len(next))] {
					sites[i], sent = map[Progress]Progress{Online: Working, Offline: Deferred}[sites[i]], sent+1
				}
			}
			if i := random.IntN(len(sites)); sites[i] == Working {
				sites[i] = result
			} else if i%2 == 1 && sites[i] <= Deferred { // the others never return
				sites[i] = []Progress{Offline, Online, Working}[sites[i]]
			}
		}
		if (result == Kept && (action != Done || sent != len(sites))) || (result == Failed && (action != Stop || sent != 1)) {
			t.Fatalf("seed %d: %v after %d orders: %v", seed, action, sent, sites)
		}
	}
}

func TestAnUnchangedSiteIsNoCanary(t *testing.T) {
	if action, next := Next([]int{1, 4}, []Progress{Unchanged, Offline, Online, Online}); action != Send || !slices.Equal(next, []int{2}) {
		t.Errorf("%v to %v", action, next)
	}
}

func TestTracker(t *testing.T) {
	for name, c := range map[string]struct {
		change       func(*api.FleetSite, *api.FleetReport)
		first, later Progress
	}{
		"an old problem":     {func(*api.FleetSite, *api.FleetReport) {}, Kept, Kept},
		"a new problem":      {func(_ *api.FleetSite, r *api.FleetReport) { r.Problems[0].Subject = "node/2" }, Working, Failed},
		"an old version":     {func(_ *api.FleetSite, r *api.FleetReport) { r.Versions = []string{"v2", "v1"} }, Working, Failed},
		"silent":             {func(s *api.FleetSite, _ *api.FleetReport) { s.State = fleet.Silent }, Failed, Failed},
		"rebooting":          {func(s *api.FleetSite, r *api.FleetReport) { s.State, r.Orders[0].State = fleet.Silent, order.Waiting }, Working, Failed},
		"an omitted problem": {func(_ *api.FleetSite, r *api.FleetReport) { r.ProblemCount = 2 }, Working, Failed},
		"nothing to change":  {func(_ *api.FleetSite, r *api.FleetReport) { r.Orders[0].Cause = order.Unchanged }, Unchanged, Unchanged},
		"no right to read": {func(_ *api.FleetSite, r *api.FleetReport) {
			r.Orders[0] = api.FleetOrder{Kind: order.Unknown, Cause: order.Unreadable}
		}, Working, Failed},
		"a duplicate":            {func(s *api.FleetSite, _ *api.FleetReport) { s.State = fleet.Duplicate }, Failed, Failed},
		"the last order":         {func(_ *api.FleetSite, r *api.FleetReport) { r.Orders[0].Serial = 2 }, Working, Working},
		"another laptop's order": {func(_ *api.FleetSite, r *api.FleetReport) { r.Orders[0].ID = "y" }, Failed, Failed},
	} {
		r := &api.FleetReport{
			Quorum: true, IntervalSeconds: 120, Versions: []string{"v2"}, Problems: []api.FleetProblem{{Code: "disk-full", Subject: "node/1"}},
			Orders: []api.FleetOrder{{Kind: order.Update, Serial: 3, ID: "x", State: order.Kept}},
		}
		j := Tracker{Kind: order.Update, Version: "v2", Sent: &Sent{Serial: 3, ID: "x", Problems: ProblemsOf(r)}}
		site := &api.FleetSite{State: fleet.Bad, ReceivedMs: new(api.Int64(1)), AgeSeconds: new(api.Int64(400)), Report: r}
		c.change(site, r)
		first, _ := j.Observe(site)
		*site.ReceivedMs, *site.AgeSeconds = 240_001, 3600
		if later, text := j.Observe(site); first != c.first || later != c.later {
			t.Errorf("%s: %v, then %v: %s", name, first, later, text)
		}
	}
}
