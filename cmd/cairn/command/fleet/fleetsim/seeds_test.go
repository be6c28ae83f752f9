package fleetsim

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var (
	firstSeed = flag.Uint64("fleet.from", 1, "the first seed of TestSeeds")
	seedCount = flag.Uint64("fleet.seeds", 3, "the number of seeds of TestSeeds")
	stepCount = flag.Int("fleet.steps", 10, "the number of events in each seed")
)

// firstInterval is the number of seconds between a shop's reports, until an order raises it.
const firstInterval = 5

func TestSeeds(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, seed, func(w *world) {
				s := newScenario(w)
				for range *stepCount {
					s.step()
				}
				s.finish()
			})
			if t.Failed() {
				t.Logf("repeat with: test/check/fleetsim -run TestSeeds -fleet.seeds 1 -fleet.from %d -fleet.steps %d", seed, *stepCount)
			}
		})
	}
}

// scenario is the fleet of one seed. Between its steps, all machines run and the centre is online.
// A shop may stay offline for many steps.
type scenario struct {
	*world
	centre       *cluster
	centreBackup string
	laptops      []*laptop
	shops        []*trackedShop
	latest       settings // the highest numbers in any order, and the centre's current ID
}

// settings are what orders change.
type settings struct {
	version  int    // of the site file
	centreID string // the file's remote.cluster.id; empty until the centre is restored
	interval int    // of the link, in seconds
}

// trackedShop is a shop with the state that the test expects of it.
type trackedShop struct {
	*shop
	// applied is what the shop has, and wanted is what it must have after its waiting orders.
	applied, wanted settings
	backup          shopBackup
}

type shopBackup struct {
	file     string
	records  []string
	settings settings
}

func newScenario(w *world) *scenario {
	l := w.startFleet()
	s := &scenario{world: w, centre: l.centre, latest: settings{version: firstVersion, interval: firstInterval}}
	for _, name := range []string{"north", "south"} {
		shop := &trackedShop{shop: l.addShop(name, 1, fmt.Sprintf("--config=interval=%ds", firstInterval)), applied: s.latest, wanted: s.latest}
		shop.sell(2)
		s.backUpShop(shop)
		s.shops = append(s.shops, shop)
	}
	s.laptops, s.centreBackup = []*laptop{l, l.clone()}, s.centre.backUp()
	return s
}

func (s *scenario) step() {
	events := []func(*trackedShop){
		s.order, s.order, s.orderDuringFault, s.orderOffline, s.orderOffline, s.cancel, s.toggleLink, s.fault, s.fault,
		s.backUpShop, s.restoreShop, s.backUpCentre, s.restoreCentre,
	}
	for _, shop := range s.shops {
		shop.sell(1 + s.random.IntN(3))
	}
	s.pause(time.Second)
	events[s.random.IntN(len(events))](s.shops[s.random.IntN(len(s.shops))])
	s.pause(time.Minute)
}

func (s *scenario) anyLaptop() *laptop {
	i := s.random.IntN(len(s.laptops))
	s.note("the owner uses laptop %d", i+1)
	return s.laptops[i]
}

// finish requires that the fleet converges once all links work.
func (s *scenario) finish() {
	for _, shop := range s.shops {
		s.reconnect(shop)
	}
	time.Sleep(time.Minute) // for orders that must not run
	for _, shop := range s.shops {
		shop.checkRecords() // a refill must not need a new record
		shop.sell(1)
		shop.checkRecords()
		s.must(shop.hasSettings(shop.wanted))
		shop.run("diff", s.file("site.toml", shop.wantedFile()), "--var", "site="+shop.name)
		s.awaitIdle(shop)
	}
}

func (s *trackedShop) wantedFile() string {
	text := s.file(s.wanted.version)
	if s.wanted.centreID != "" {
		text += fmt.Sprintf("remote.cluster.id = %q\n", s.wanted.centreID)
	}
	return text
}

// hasSettings compares `cairn export` at the shop with the expected settings.
func (s *trackedShop) hasSettings(want settings) error {
	export := s.run("export")
	return contains(export, fmt.Sprintf("retention.ms = %d\n", int64(want.version)*(24*time.Hour).Milliseconds()), fmt.Sprintf(`interval = "%ds"`, want.interval))
}
