package centre

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cairn/engine/api"
	"cairn/engine/api/fleet"
	"cairn/engine/auth/authority"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/remotekafka"
	"cairn/platform/clock"
)

// world is a centre and its sites, in virtual time.
type world struct {
	*Monitor
	mu      sync.Mutex
	phases  []int
	sites   []fleet.History
	stopped func(site int) bool
	err     error
	reads   int
}

func eachSeed(t *testing.T, f func(*testing.T, *world)) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			w, ready, random := &world{stopped: func(int) bool { return false }}, make(chan struct{}), rand.New(rand.NewPCG(seed, 0))
			for i := range 30 {
				w.phases, w.sites = append(w.phases, random.IntN(120)), append(w.sites, fleet.History{Site: fmt.Sprint("s", i)})
			}
			close(ready)
			w.Monitor = New(Deps{Clock: clock.System(), Ready: ready, Read: func(context.Context) ([]fleet.History, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.reads++
				return append([]fleet.History{}, w.sites...), w.err
			}})
			defer w.Close()
			w.Wake()
			w.expect(t, 10*time.Minute, 0)
			f(t, w)
		})
	}
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// expect lets time pass, and checks how many distinct bad findings were open. It returns when each
// subject was first seen.
func (w *world) expect(t *testing.T, d time.Duration, want int) map[string]time.Time {
	t.Helper()
	seen := map[string]time.Time{}
	for range d / time.Second {
		time.Sleep(time.Second)
		synctest.Wait()
		w.change(func() {
			for i := range w.sites {
				if int(time.Now().Unix()%120) == w.phases[i] && !w.stopped(i) && w.err == nil {
					w.sites[i].Entries = []fleet.Entry{{Received: time.Now(), Report: &api.FleetReport{IntervalSeconds: 120, Quorum: true}}}
				}
			}
		})
		for _, f := range w.Findings() {
			if f.Grade == doctor.Bad && seen[f.Subject].IsZero() {
				seen[f.Subject] = time.Now()
			}
		}
	}
	if len(seen) != want {
		t.Fatalf("the bad findings are %v, want %d", seen, want)
	}
	return seen
}

func TestSilenceShowsWithinSevenMinutes(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		w.stopped = func(site int) bool { return site == 7 }
		if delay := w.expect(t, 8*time.Minute, 1)["site/s7"].Sub(w.sites[7].Entries[0].Received); delay <= 6*time.Minute || delay > 7*time.Minute {
			t.Fatalf("the finding came %v after the last report", delay)
		}
	})
}

func TestMassSilenceIsOneFinding(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		returns := time.Now().Add(20 * time.Minute)
		w.stopped = func(site int) bool { return site < 6 || site < 25 && time.Now().Before(returns) }
		w.expect(t, 30*time.Minute, 1)
		w.stopped = func(site int) bool { return site < 6 || site == 29 }
		if w.expect(t, 7*time.Minute, 2)["site/s29"].IsZero() {
			t.Fatal("the group hides a later failure")
		}
	})
}

func TestOwnOutageBlamesNoSite(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		w.change(func() { w.err = errors.New("no quorum") })
		w.expect(t, 20*time.Minute, 0)
		w.change(func() { w.err = nil })
		w.stopped = func(site int) bool { return site == 7 }
		w.expect(t, 6*time.Minute, 0)
		w.expect(t, time.Minute, 1)
	})
}

func TestPollingEndsWithTheLastSite(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		w.change(func() { w.sites, w.reads = nil, 0 })
		if w.expect(t, 5*time.Minute, 0); w.reads != 1 || w.Findings() != nil {
			t.Fatalf("%d reads, and the findings %v", w.reads, w.Findings())
		}
	})
}

func TestAProblemOfAllSitesHidesNoOther(t *testing.T) {
	all := problems{}
	for i := range 1000 {
		all[fmt.Sprint(i)] = map[string]bool{"a": true, "b": true, "c": true, "d": true, "e": true}
	}
	all["999"]["rare"] = true
	var subjects []string
	for _, f := range all.diagnose() {
		subjects = append(subjects, f.Subject)
	}
	if len(subjects) > problemFindingsMax+5 || !slices.Contains(subjects, "site/999/rare") || !slices.Contains(subjects, "fleet/e") {
		t.Errorf("the subjects are %v", subjects)
	}
}

func TestProblemsStayOpenUntilAReportEndsThem(t *testing.T) {
	start := time.Unix(1e9, 0)
	report := func(second int, codes ...string) fleet.Entry {
		r := &api.FleetReport{IntervalSeconds: 10, Quorum: true, ProblemCount: int32(len(codes))}
		for _, code := range codes {
			r.Problems = append(r.Problems, api.FleetProblem{Code: code})
		}
		return fleet.Entry{Received: start.Add(time.Duration(second) * time.Second), Report: r}
	}
	bad := []fleet.Entry{report(0, "a", "b"), report(10, "a", "b")}
	leaderless := func(second int) fleet.Entry {
		e := report(second)
		e.Report.Quorum = false
		return e
	}
	closing := func(tolerated int32) fleet.Entry {
		e := report(20)
		e.Report.SilenceSeconds = tolerated
		return e
	}
	const open = "fleet-site-bad site/s/a, fleet-site-bad site/s/b"
	for name, c := range map[string]struct {
		history fleet.History
		want    string
	}{
		"silent":          {fleet.History{Entries: bad}, "fleet-site-silent site/s, " + open},
		"invalid":         {fleet.History{Entries: append(bad[:2:2], fleet.Entry{Received: start, Err: errors.New("no")})}, "fleet-site-invalid site/s, " + open},
		"unreadable":      {fleet.History{Entries: bad, Err: errors.New("no leader")}, open},
		"deleted":         {fleet.History{Next: 2}, "fleet-site-silent site/s, " + open},
		"new code":        {fleet.History{Entries: []fleet.Entry{report(45, "a", "b", "c"), report(55, "a", "b", "c", "once")}}, open + ", fleet-site-bad site/s/c"},
		"no quorum":       {fleet.History{Entries: []fleet.Entry{leaderless(45), leaderless(55)}}, open + ", fleet-site-bad site/s/no-quorum"},
		"closed":          {fleet.History{Entries: []fleet.Entry{closing(41)}}, ""},
		"closed too long": {fleet.History{Entries: []fleet.Entry{closing(39)}}, "fleet-site-silent site/s"},
		"repaired":        {fleet.History{Entries: append(bad[:2:2], report(20))}, "fleet-site-silent site/s"},
	} {
		c.history.Site = "s"
		before := new(reading).next([]fleet.History{{Site: "s", Entries: bad}}, nil, clock.Now{Wall: start.Add(15 * time.Second)})
		after := before.next([]fleet.History{c.history}, nil, clock.Now{Wall: start.Add(time.Minute)})
		var got []string
		for _, f := range append(diagnose(after.sites, nil), after.problems.diagnose()...) {
			if f.Grade == doctor.Bad {
				got = append(got, string(f.Code)+" "+f.Subject)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: the problems are %v, want %s", name, got, c.want)
		}
	}
}

func TestTrustOfSites(t *testing.T) {
	old, _ := authority.New("cairn a")
	next, _ := old.Successor()
	site := func(name, state string, stores ...map[string]string) api.FleetSite {
		s := api.FleetSite{Name: name, State: state, Report: &api.FleetReport{Quorum: true, OrderVersion: fleet.VersionTrustPartial}}
		for _, values := range stores {
			trust, complete := remotekafka.TrustOf(values)
			s.Report.Trust = append(s.Report.Trust, trust)
			s.Report.TrustPartial = s.Report.TrustPartial || !complete
		}
		return s
	}
	trusting := func(ca *authority.Authority) map[string]string {
		return map[string]string{"ssl.truststore.certificates": string(ca.Certificate())}
	}
	overlap := old.WithNext(next)
	foreign, _ := authority.New("cairn b")
	sites := []api.FleetSite{
		site("ready", fleet.Bad, trusting(overlap)), site("plaintext", fleet.OK, nil), site("elsewhere", fleet.OK, trusting(foreign)),
		site("stale", fleet.OK, trusting(old)), site("uplink", fleet.OK, trusting(overlap), trusting(old)),
		site("older", fleet.OK), site("gone", fleet.Silent, trusting(overlap)), {Name: "new", State: fleet.NeverSeen},
	}
	file := site("file", fleet.OK, trusting(overlap), map[string]string{"ssl.truststore.location": "/ca.pem"})
	previous := site("previous", fleet.OK, trusting(overlap))
	previous.Report.OrderVersion--
	for _, s := range []api.FleetSite{file, previous} {
		if found := diagnoseTrust([]api.FleetSite{s}, overlap); len(found) != 1 || !strings.Contains(found[0].Text, "has not reported all") {
			t.Errorf("site %s gives %v", s.Name, found)
		}
	}
	for ca, want := range map[*authority.Authority]string{
		old:  "",
		next: "bad fleet-ca-untrusted: 2 sites cannot verify this cluster's CA on a new connection: stale, uplink",
		overlap: "note fleet-ca-unconfirmed: with only the new CA, 5 sites may be cut off: stale does not trust that CA, " +
			"uplink does not trust that CA, older runs an older release, gone is silent, new has never reported",
	} {
		got := ""
		for _, f := range diagnoseTrust(sites, ca) {
			text, _, _ := strings.Cut(f.Text, ";")
			got += fmt.Sprintf("%s %s: %s", f.Grade, f.Code, text)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
