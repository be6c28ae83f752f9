package fleetsim

import (
	"fmt"
	"maps"
	"testing"
	"time"
)

// The till works on a site of three nodes. It has no connection while a file is pushed, and then tries
// one sale.
func TestTrialsWatchClients(t *testing.T) {
	simulate(t, 1, func(w *world) {
		l := w.startFleet()
		site := l.addSite("a", 3, quick).secure()
		till := site.terminal
		till.login = maps.Clone(site.login)
		till.login["user"] = "till"
		file := func(password, topic string) string {
			return fmt.Sprintf("[topic.sales]\npartitions = 1\n[user.till]\npassword = %q\n[[acl]]\nprincipal = 'till'\ntopic = %q\noperations = ['write']\n", password, topic)
		}
		sale := []string{"produce", "sales", "1"}
		lockOut := func(text string, flags ...string) error {
			till.run(sale...)
			wait, _ := l.background(l.push(text, append(flags, "a", "--trial", "20s")...)...)
			l.awaitOrder("a", "apply trial")
			time.Sleep(3 * time.Second)
			till.fails(sale)
			_, err := wait()
			return err
		}
		good := l.push(file(password, "sales"), "a")
		l.run(good...)
		for _, text := range []string{file(password, "sale"), file("another-password", "sales"), file(password, "sales") + "[[acl]]\nprincipal = '*'\ntopic = 'sales'\noperations = ['all']\npermission = 'deny'"} {
			w.must(contains(fmt.Sprint(lockOut(text, "--restore-access")), `reverted: a client fails: user "till"`, "is restored"))
		}
		w.must(contains(fmt.Sprint(lockOut(file(password, "sale"))), "reverted: a client fails"))

		site.shutDown()
		site.start()
		for range 3 {
			till.fails(sale)
			time.Sleep(time.Second)
		}
		l.awaitFinding("bad fleet-site-bad site/a/user-locked-out")
		w.must(contains(l.run("fleet", "acknowledge", "a", "user/till"), "user-locked-out"))
		l.await("a", "ok", `"config":"drifted"`)

		l.run(good...)
		w.must(lockOut(file("after-a-leak", "sales"), "--allow-loss", "user/till", "--restore-access"))
		till.fails(sale)
		w.must(lacks(site.findings(), "user-locked-out"))
	})
}
