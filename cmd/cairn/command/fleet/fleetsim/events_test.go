package fleetsim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/engine/api/fleet/order"
)

// newOrder returns the command line for a new site file, or for a change of the link alone.
func (s *scenario) newOrder(l *laptop, shop *trackedShop) []string {
	if s.random.IntN(3) > 0 {
		return s.newFile(l, shop)
	}
	s.latest.interval++
	shop.wanted.interval = s.latest.interval
	return s.push(l, shop, fmt.Sprintf("[fleet]\ninterval = '%ds'", s.latest.interval))
}

func (s *scenario) newFile(l *laptop, shop *trackedShop) []string {
	s.latest.version++
	shop.wanted.version, shop.wanted.centreID = s.latest.version, s.latest.centreID
	return s.push(l, shop, shop.wantedFile())
}

func (s *scenario) push(l *laptop, shop *trackedShop, text string) []string {
	s.note("the owner wants %+v at %s", shop.wanted, shop.name)
	args := l.push(text, shop.name, "--trial", "10s")
	if s.mayReportGap(shop) {
		args = append(args, "--ignore", codeGap)
	}
	return args
}

func (s *scenario) order(shop *trackedShop) {
	l := s.anyLaptop()
	l.run(s.newOrder(l, shop)...)
	if shop.isOnline() {
		s.settle(shop)
	}
}

func (s *scenario) orderOffline(shop *trackedShop) {
	s.disconnect(shop)
	for range 1 + s.random.IntN(2) {
		s.order(shop)
	}
}

// orderDuringFault closes the laptop and causes a fault at any stage of an order. The owner then
// repeats the command. If a long outage has made the trial fail, that takes --again.
func (s *scenario) orderDuringFault(shop *trackedShop) {
	s.reconnect(shop)
	l := s.anyLaptop()
	push := s.newOrder(l, shop)
	_, closeLaptop := l.background(push...)
	s.pause(30 * time.Second)
	s.fault(shop)
	closeLaptop()
	s.awaitIdle(shop)
	if strings.Contains(l.orders(shop.name), "reverted") {
		push = append(push, "--again")
	}
	l.run(push...)
	s.settle(shop)
}

// cancel withdraws the orders that wait for an offline shop, from either laptop.
func (s *scenario) cancel(shop *trackedShop) {
	if shop.wanted == shop.applied {
		s.orderOffline(shop)
	}
	s.note("cancel: %s", s.anyLaptop().run("fleet", "cancel", shop.name))
	shop.wanted = shop.applied
}

func (s *scenario) toggleLink(shop *trackedShop) {
	if shop.isOnline() {
		s.disconnect(shop)
	} else {
		s.reconnect(shop)
	}
}

func (s *scenario) disconnect(shop *trackedShop) {
	s.note("%s is offline", shop.name)
	shop.setOnline(false)
	time.Sleep(4 * time.Duration(shop.applied.interval) * time.Second)
	s.laptops[0].await(shop.name, "silent")
}

// reconnect ends a shop's outage. A restored centre may know the shop only as it was before its own
// restore. The waiting orders then name the old cluster, and the shop must report their rejection.
func (s *scenario) reconnect(shop *trackedShop) {
	if shop.isOnline() {
		return
	}
	l := s.laptops[0]
	misaddressed := shop.wanted != shop.applied && l.status(shop.name).Report.ClusterID != shop.id()
	s.note("%s is online", shop.name)
	shop.setOnline(true)
	if misaddressed {
		l.awaitOrder(shop.name, "rejected: "+order.ErrOtherCluster.Error())
		shop.wanted = shop.applied
	}
	s.settle(shop)
}

// fault cuts the power or the link of a shop or the centre, or both, for a while.
func (s *scenario) fault(shop *trackedShop) {
	victim := []*cluster{shop.cluster, s.centre}[s.random.IntN(2)]
	wasOnline, kind := victim.isOnline(), s.random.IntN(3)
	if kind != 0 {
		s.note("the link of %s fails", victim.name)
		victim.setOnline(false)
	}
	if kind != 1 {
		victim.cutPower()
	}
	s.pause(5 * time.Minute)
	victim.start()
	victim.setOnline(wasOnline)
	s.note("the fault of %s has ended", victim.name)
}

func (s *scenario) backUpShop(shop *trackedShop) {
	s.note("%s is backed up", shop.name)
	shop.backup = shopBackup{shop.backUp(), slices.Clone(shop.kept), shop.applied}
}

// restoreShop replaces a shop's machine. Its waiting orders are for the old cluster, and must not run.
func (s *scenario) restoreShop(shop *trackedShop) {
	s.note("%s is restored", shop.name)
	shop.restore(shop.backup.file)
	shop.kept, shop.applied, shop.wanted = slices.Clone(shop.backup.records), shop.backup.settings, shop.backup.settings
	shop.setOnline(true)
	if s.random.IntN(2) == 0 {
		shop.sell(2) // these take offsets that the old cluster has used
	}
	shop.run("connect", "resume", "centre")
	shop.run("connect", "resume", "web")
	time.Sleep(time.Minute)
	shop.run("acknowledge", "connector/web") // the sink may repeat records, but the uplink must not
	s.settle(shop)
}

func (s *scenario) backUpCentre(*trackedShop) {
	s.note("the centre is backed up")
	s.centreBackup = s.centre.backUp()
}

// restoreCentre replaces the centre's machine. That loses the orders for offline shops, and the owner
// cancels them instead of repeating them.
func (s *scenario) restoreCentre(*trackedShop) {
	s.note("the centre is restored")
	s.centre.restore(s.centreBackup)
	s.latest.centreID = s.centre.id()
	for _, shop := range s.shops {
		if shop.isOnline() {
			s.settle(shop)
			continue
		}
		s.note("cancel: %s", s.anyLaptop().run("fleet", "cancel", shop.name))
		shop.wanted = shop.applied
	}
}
