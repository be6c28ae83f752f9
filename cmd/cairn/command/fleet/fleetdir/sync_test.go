package fleetdir

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/cmd/cairn/command/fleet/stages"
	"cairn/engine/api/fleet/order"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// laptop returns a new directory with some files of another one.
func laptop(t *testing.T, from Dir, files ...string) Dir {
	d := Dir(t.TempDir())
	for _, name := range files {
		check(d.write(name, must(from.text(name))))
	}
	return d
}

func exchange(t *testing.T, d Dir, centre Records, trusted ...string) Exchange {
	x := must(d.Sync(t.Context(), must(d.Signer()), Centre{centre, func(string) bool { return true }}, trusted))
	maps.Copy(centre, x.Missing)
	return x
}

func enrol(t *testing.T, d Dir, centre Records, site, recipient string) {
	must(d.Change(t.Context(), site, func(s *Site) { s.Enrol(recipient, must(d.Keys())) }))
	exchange(t, d, centre)
}

func TestSpareReplacesALostLaptop(t *testing.T) {
	for _, endorsed := range []bool{true, false} {
		lost, centre := laptop(t, ""), Records{}
		check(lost.Init())
		next := laptop(t, lost, spareFile)
		check(lost.remove(spareFile))
		if !endorsed {
			check(lost.remove(endorsementFile))
		}
		enrol(t, lost, centre, "a", "genuine")
		secret, _, _ := order.NewKey()
		maps.Copy(centre, must(lost.Record(must(order.NewSigner(secret)), Site{Name: "forged", Recipient: "forger"})))

		check(next.Renew(false))
		if next.Renew(false) == nil {
			t.Fatal("a second renewal has discarded the only trusted key")
		}
		if x := exchange(t, next, centre); (len(x.Adopted) == 1) != endorsed {
			t.Fatalf("endorsed=%t: %+v", endorsed, x)
		}
		exchange(t, next, centre, must(lost.Signer()).Public())

		enrol(t, lost, centre, "a", "thief")
		enrol(t, lost, centre, "b", "thief")
		exchange(t, next, centre)
		if got := fmt.Sprint(must(next.Sites()), must(next.Site("a")).Recipients(), exchange(t, lost, centre).Retired); got != "[a] [genuine] true" {
			t.Errorf("endorsed=%t: %s", endorsed, got)
		}
	}
}

func TestCentreCannotReviveARemovedSite(t *testing.T) {
	first, centre := laptop(t, ""), Records{}
	check(first.Init())
	second := laptop(t, first, keyFile, publicFile)
	enrol(t, first, centre, "a", "stolen")
	exchange(t, second, centre)
	backup := maps.Clone(centre)
	must(first.Change(t.Context(), "a", (*Site).Remove))
	exchange(t, first, centre)
	exchange(t, second, centre)
	if x := exchange(t, second, backup); len(x.Revived) != 1 || len(x.Missing) != 1 || must(second.Sites()) != nil {
		t.Errorf("after the replay: %+v", x)
	}
	if x := exchange(t, first, backup); len(x.Missing)+len(x.Adopted) != 0 {
		t.Errorf("equal copies exchange %+v", x)
	}
}

func TestCopiesConvergeAndNeverGoBack(t *testing.T) {
	for seed := range uint64(200) {
		random, copies := rand.New(rand.NewPCG(seed, 0)), [2]Site{{Name: "a"}, {Name: "a"}}
		history := []Site{{Name: "a"}}
		for step := range 30 {
			s, old := &copies[random.IntN(2)], history[random.IntN(len(history))]
			next := s.Merge(old)
			lost := next.Removals == s.Removals && slices.ContainsFunc(s.Recipients(), func(r string) bool { return !slices.Contains(next.Recipients(), r) })
			if lost || next.Serial < max(s.Serial, old.Serial) || encode(next) != encode(old.Merge(*s)) || encode(next.Merge(next)) != encode(next) {
				t.Fatalf("seed %d: %s and %s give %s", seed, encode(s), encode(old), encode(next))
			}
			next.Revision++
			switch n := random.IntN(8); {
			case n == 0:
				next.Remove()
			case n == 1 || !next.Enrolled():
				next.Enrol(fmt.Sprint(step), nil)
			default:
				next.Serial++
				next.Sent[order.Kinds()[n%2]] = &stages.Sent{Serial: next.Serial, ID: fmt.Sprint(step)}
			}
			if replayed := next.Merge(old).Merge(*s); encode(replayed) != encode(next) {
				t.Fatalf("seed %d: a replay turns %s into %s", seed, encode(next), encode(replayed))
			}
			*s, history = next, append(history, next)
		}
	}
}
