package fleetsim

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"cairn/engine/api"
)

var wholeMonth = flag.Bool("fleet.month", false, "run TestMonth for 30 days, instead of six days with hours of a minute")

// A shop is open for ten hours a day, and reports at the default interval. At night its machine is
// off, or only its router. The power fails three times at the shop, and once at the centre. The one
// real fault is that the centre's admin revokes the uplink's right to write.
func TestMonth(t *testing.T) {
	days, hour := 6, time.Minute
	if *wholeMonth {
		days, hour = 30, time.Hour
	}
	simulate(t, 1, func(w *world) {
		l, chat := w.startFleet(), w.startWebhook()
		l.run("notify", "add", "chat", "--url", chat.url)
		s := l.addShop("shop", 1, "--tolerated-silence", max(16*hour, 25*time.Minute).String())
		var want []string
		for day := 1; day <= days; day++ {
			for range 10 {
				s.sell(2)
				time.Sleep(hour)
			}
			switch day {
			case days / 6, days / 3, days * 5 / 6:
				s.cutPowerDuringDelivery(hour / 2)
			case days * 2 / 3:
				s.revokeUplinkFor(10 * time.Minute)
				want = []string{ // the shop and the centre both notice it
					"opened fleet-site-bad site/shop/link-topic-waiting", "opened user-locked-out user/shop",
					"resolved fleet-site-bad site/shop/link-topic-waiting", "resolved user-locked-out user/shop",
				}
			}
			if day%4 == 1 {
				s.setOnline(false)
				s.sell(1) // it waits until the morning
			} else {
				s.shutDown()
			}
			time.Sleep(7 * hour)
			if day == days/2 {
				l.centre.cutPower()
			}
			time.Sleep(hour)
			l.centre.start()
			time.Sleep(6 * hour)
			s.setOnline(true)
			s.start()
			chat.checkEvents(want)
		}
		time.Sleep(10 * time.Minute)
		chat.checkEvents(want)
		s.checkRecords()
		l.await(s.name, "ok", "delivery-repeated")
	})
}

// cutPowerDuringDelivery cuts the power before the response to a new record can arrive.
func (s *shop) cutPowerDuringDelivery(downtime time.Duration) {
	s.sell(1)
	time.Sleep(latency)
	s.cutPower()
	time.Sleep(downtime)
	s.start()
	time.Sleep(10 * time.Minute)
}

func (s *shop) revokeUplinkFor(d time.Duration) {
	s.centre.run("acl", "remove", s.name, "write", "--topic", s.centreTopic())
	s.sell(1)
	time.Sleep(d)
	s.centre.run("acl", "allow", s.name, "write", "--topic", s.centreTopic())
	time.Sleep(d)
}

// checkEvents compares all notifications so far with sorted lines of the form "STATE CODE SUBJECT".
func (h *webhook) checkEvents(want []string) {
	h.w.Helper()
	var got []string
	for _, body := range h.received() {
		var n api.Notification
		h.w.must(json.Unmarshal([]byte(body), &n))
		for _, e := range n.Events {
			got = append(got, fmt.Sprint(e.State, " ", e.Code, " ", e.Subject))
		}
	}
	slices.Sort(got)
	h.w.must(expect(slices.Equal(got, want), "the notifications are %q, want %q: %s", got, want, h.received()))
}
