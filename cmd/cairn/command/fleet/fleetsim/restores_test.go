package fleetsim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// openShop returns a shop whose uplink also copies the topic stock, and may create target topics.
func openShop(w *world) (_ *laptop, _ *shop, file string) {
	l := w.startFleet()
	s := l.addShop("north", 1, "--config=interval=30s")
	for _, topic := range []string{"north.sales", "north.stock"} {
		l.run("acl", "allow", "north", "create", "read", "write", "describe-configs", "--topic", topic)
	}
	s.run("topic", "create", "stock", "--partitions", "3")
	file = strings.Replace(s.file(firstVersion), "'sales'\nsite", "'sales,stock'\nsite", 1)
	l.run(l.push(file, s.name)...)
	return l, s, file
}

func (s *shop) awaitGap(want bool) {
	s.w.Helper()
	time.Sleep(time.Minute)
	s.w.eventually(fmt.Sprintf("the shop reports a gap: %t", want), func() error {
		findings := s.findings()
		return expect(strings.Contains(findings, codeGap) == want, "%s", findings)
	})
}

func TestAnIdleUplinkNoticesARestoredCentre(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l, s, file := openShop(w)
		backup := s.centre.backUp()
		l.run("topic", "create", "north.stock", "--partitions", "1") // the uplink will create three
		for i := range 3 {
			s.run("produce", "stock", "--partition", fmt.Sprint(i), "a", "b")
		}
		delivered := func() error {
			values, err := s.centre.consume("north.stock")
			return expect(len(values) == 6, "%v, %v", values, err)
		}
		w.eventually("the uplink delivers", delivered)
		time.Sleep(2 * time.Minute)
		s.centre.restore(backup)
		time.Sleep(2 * time.Minute)
		w.eventually("the uplink notices", func() error { return contains(s.get("/doctor"), "remote.cluster.id") })
		l.run(l.push(file+fmt.Sprintf("remote.cluster.id = %q\n", s.centre.id()), s.name)...)
		w.eventually("the uplink refills", delivered)
		s.awaitGap(false)
	})
}

func TestOrdersInTheCentresBackupCountAsLost(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		site.setOnline(false)
		l.await("a", "silent")
		l.run(l.push("[topic.cancelled]", "a")...)
		backup := l.centre.backUp()
		l.run("fleet", "cancel", "a")
		l.centre.restore(backup)
		site.setOnline(true)
		l.await("a", "ok")
		time.Sleep(5 * time.Minute)
		w.must(lacks(site.run("export"), "cancelled"))

		site.setOnline(false)
		l.await("a", "silent")
		push := l.push("[topic.wanted]", "a")
		l.run(push...)
		l.centre.restore(l.centre.backUp())
		site.setOnline(true)
		l.await("a", "ok")
		time.Sleep(5 * time.Minute)
		w.must(lacks(site.run("export"), "wanted"), contains(l.run("fleet", "status", "a"), "the centre has lost order 3"))
		l.run(push...)
		w.must(contains(site.run("export"), "wanted"))
	})
}

func TestARolloutEndsWhenTheCentreHasLostItsOrder(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, "--config=interval=10m")
		site.setOnline(false)
		push := l.push("[topic.wanted]", "a")
		wait, _ := l.background(push...)
		w.eventually("the order is sent", func() error { return contains(l.run("fleet", "status", "a"), "order 1") })
		l.centre.restore(l.centre.backUp())
		site.setOnline(true)
		w.must(contains(fmt.Sprint(wait()), "the centre has lost order 1"))
	})
}

func TestRepeatingALostRotationCreatesTheLoginAgain(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		site.setOnline(false)
		l.await("a", "silent")
		backup := l.centre.backUp()
		rotate := []string{"fleet", "rotate", "a", "--login"}
		l.run(rotate...)
		l.centre.restore(backup)
		l.run("fleet", "sync")
		site.setOnline(true)
		l.await("a", "ok")
		status, _ := l.try("fleet", "status", "a")
		w.must(contains(status, "the centre has lost"), lacks(status, "password"))
		l.run(rotate...)
		users := l.run("user", "list")
		w.must(contains(users, "fleet2-a"), lacks(users, "fleet-a"))
	})
}

func TestRepeatingARotationAfterTwoRestoresKeepsThePasswordInUse(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		rotate := []string{"fleet", "rotate", "a", "--login"}
		tooOld := l.centre.backUp()
		l.run(rotate...)
		latest := l.centre.backUp()

		l.centre.restore(tooOld)
		l.run("fleet", "sync")
		l.await("a", "silent")
		status, _ := l.try("fleet", "status", "a")
		w.must(contains(status, "repeat the command of each order; if the site stays silent", "the backup may lack its password"))
		l.run(rotate...)
		status, _ = l.try("fleet", "status", "a")
		w.must(contains(status, "it has yet to finish", "the backup may lack its password"))

		site.setOnline(false)
		l.centre.restore(latest)
		l.await("a", "silent")
		l.run(rotate...)
		site.setOnline(true)
		l.await("a", "ok")
		l.run(rotate...)
		users := l.run("user", "list")
		w.must(contains(users, "fleet-a"), lacks(users, "fleet2-a"))
	})
}

func TestRepeatingARotationKeepsThePasswordsOfABackupWithBothUsers(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		rotate := []string{"fleet", "rotate", "a", "--login"}
		tooOld := l.centre.backUp()
		site.setOnline(false)
		l.await("a", "silent")
		l.run(rotate...)
		withBoth := l.centre.backUp()
		site.setOnline(true)
		l.await("a", "ok")
		l.run(rotate...)

		l.centre.restore(tooOld)
		l.run("fleet", "sync")
		l.await("a", "silent")
		l.run(rotate...)

		site.setOnline(false)
		l.centre.restore(withBoth)
		l.await("a", "silent")
		l.run(rotate...)
		site.setOnline(true)
		l.await("a", "ok")
		l.fails(rotate, "refused: the new settings of [fleet] do not work", "cairn user delete")
		l.await("a", "ok")
		l.run("user", "delete", "fleet-a")
		l.run(rotate...)
		users := l.run("user", "list")
		w.must(contains(users, "fleet-a"), lacks(users, "fleet2-a"))
	})
}

func TestAnUnfinishedRotationRecoversASiteWhoseUserHasAnOlderPassword(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		rotate := []string{"fleet", "rotate", "a", "--login"}
		l.showsNotes = true
		rotateOffline := func(meanwhile func()) {
			site.setOnline(false)
			l.await("a", "silent")
			w.must(lacks(l.run(rotate...)+l.run(rotate...), "cairn user delete"))
			meanwhile()
			site.setOnline(true)
			l.await("a", "ok")
		}
		var withBoth string
		rotateOffline(func() { withBoth = l.centre.backUp() })
		l.run(rotate...)
		rotateOffline(func() {})
		time.Sleep(10 * time.Minute) // the site keeps the order, and the laptop does not learn that

		l.centre.restore(withBoth)
		l.run("fleet", "sync")
		l.await("a", "silent")
		w.must(contains(l.run(rotate...), "run `cairn user delete fleet-a`"))
		l.run("user", "delete", "fleet-a")
		l.run(rotate...)
		l.await("a", "ok")
	})
}

func TestTheOwnerCanDeleteAUserThatARestoreHasRevived(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 1, quick)
		rotate := []string{"fleet", "rotate", "a", "--login"}
		site.setOnline(false)
		l.await("a", "silent")
		l.run(rotate...)
		backup := l.centre.backUp()
		site.setOnline(true)
		l.await("a", "ok")
		l.run(rotate...)

		l.centre.restore(backup)
		l.await("a", "ok")
		l.fails(rotate, "cairn user delete")
		differences, _ := l.try("fleet", "diff", w.file("user.toml", "[fleet]\nsasl.username = 'fleet-a'\n"), "a")
		w.must(contains(differences, "fleet2-a"))
		l.run("user", "delete", "fleet-a")
		l.run(rotate...)
	})
}

func TestARestoredIdleTopicIsRefilledAndEndsItsGap(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l, s, _ := openShop(w)
		backUp := func(name string) string {
			file := w.path(name)
			s.centre.target.asRoot("backup", "--all", "--no-encryption", "--to", file)
			return file
		}
		restore := func(file string) {
			l.run("topic", "delete", s.centreTopic())
			s.centre.target.asRoot("restore", "--from", file, "--topic", s.centreTopic())
			time.Sleep(5 * time.Minute)
			s.run("produce", "stock", "a")
		}
		s.sell(3)
		s.checkRecords()
		original := backUp("original.cairn")
		s.sell(2)
		s.checkRecords()
		l.run("topic", "delete", s.centreTopic())
		s.sell(1)
		s.awaitGap(true)

		restore(backUp("recreated.cairn"))
		s.awaitGap(true)
		restore(original)
		s.checkRecords()
		s.awaitGap(false)
	})
}

func TestSyncNamesTheSitesThatARestoredCentreLacks(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		l.addSite("a", 1, quick)
		backup := l.centre.backUp()
		l.addSite("b", 1, quick)
		w.must(contains(l.run("fleet", "sync"), "2 sites, and agrees with the centre"))
		l.centre.restore(backup)
		w.must(contains(l.run("fleet", "sync"), "2 sites, but this centre lacks 1: b."))
	})
}
