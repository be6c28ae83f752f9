package accounts

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/auth/authority"
)

func firstCA(t *testing.T) *authority.Authority {
	t.Helper()
	ca, err := authority.New("cairn 1234")
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func TestRotationSteps(t *testing.T) {
	old := firstCA(t)
	next, err := old.Successor()
	if err != nil {
		t.Fatal(err)
	}
	overlap := old.WithNext(next)
	users := []auth.User{
		{Name: "password-only"},
		auth.User{Name: "reissued"}.WithCertificate("1").WithIssuer(next.Fingerprint()),
		auth.User{Name: "waiting"}.WithCertificate("2"),
	}
	silent := errors.New("node 2 does not report its security settings")
	for _, test := range []struct {
		name    string
		request RotationRequest
		facts   rotationFacts
		refusal string
		changed bool
		retired *authority.Authority
		reissue string
	}{
		{"replace", RotationRequest{Step: StepReplace}, rotationFacts{ca: old, users: users}, "", true, old, "reissued waiting"},
		{"replace in an overlap", RotationRequest{StepReplace, true}, rotationFacts{ca: overlap}, "--finish", false, nil, ""},
		{"replace with a node offline", RotationRequest{Step: StepReplace}, rotationFacts{ca: old, offline: []uint64{3}}, "node 3 is offline", false, nil, ""},
		{"forced replace with a node offline", RotationRequest{StepReplace, true}, rotationFacts{ca: old, offline: []uint64{3}}, "", true, old, ""},
		{"forced replace with a silent node", RotationRequest{StepReplace, true}, rotationFacts{ca: old, silent: silent}, "does not report", false, nil, ""},
		{"begin", RotationRequest{Step: StepBegin}, rotationFacts{ca: old, users: users}, "", true, nil, "reissued waiting"},
		{"begin again", RotationRequest{Step: StepBegin}, rotationFacts{ca: overlap, users: users}, "", false, nil, "waiting"},
		{"begin with nodes offline", RotationRequest{Step: StepBegin}, rotationFacts{ca: old, offline: []uint64{4, 5}}, "nodes 4, 5 are offline", false, nil, ""},
		{"begin with a silent node", RotationRequest{Step: StepBegin}, rotationFacts{ca: old, silent: silent}, "does not report", false, nil, ""},
		{"finish", RotationRequest{Step: StepFinish}, rotationFacts{ca: overlap, users: users[:2], offline: []uint64{3}}, "", true, old, ""},
		{"finish too early", RotationRequest{Step: StepFinish}, rotationFacts{ca: overlap, users: users}, "1 user would lose access by client certificate (waiting)", false, nil, ""},
		{"forced finish", RotationRequest{StepFinish, true}, rotationFacts{ca: overlap, users: users}, "", true, old, "waiting"},
		{"finish again", RotationRequest{Step: StepFinish}, rotationFacts{ca: next, users: users}, "", false, nil, ""},
		{"finish without a start", RotationRequest{Step: StepFinish}, rotationFacts{ca: old}, "never been replaced", false, nil, ""},
		{"cancel", RotationRequest{Step: StepCancel}, rotationFacts{ca: overlap, users: users}, "", true, next, "reissued"},
		{"cancel again", RotationRequest{Step: StepCancel}, rotationFacts{ca: old, users: users}, "", false, nil, ""},
		{"no step", RotationRequest{}, rotationFacts{ca: old}, "invalid step", false, nil, ""},
	} {
		_, got, err := planRotation(test.request, test.facts)
		if (err != nil) != (test.refusal != "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%s: error %v, want %q", test.name, err, test.refusal)
		}
		retired := ""
		if test.retired != nil {
			retired = test.retired.Fingerprint()
		}
		if got.Changed != test.changed || got.Retired != retired || strings.Join(got.Reissue, " ") != test.reissue {
			t.Errorf("%s: changed %v, retired %q, reissue %q", test.name, got.Changed, got.Retired, got.Reissue)
		}
	}
}

// After any sequence of steps, a retired CA never becomes valid again, a CA becomes invalid only if
// the response says so, and the stored state holds no other private key than those in use.
func TestRetiredCAsStayRetired(t *testing.T) {
	for seed := range uint64(5) {
		random, ca := rand.New(rand.NewPCG(seed, 0)), firstCA(t)
		seen, retired := []string{ca.Fingerprint()}, []string{}
		for range 40 {
			step := []string{StepReplace, StepBegin, StepFinish, StepCancel}[random.IntN(4)]
			after, result, err := planRotation(RotationRequest{Step: step}, rotationFacts{ca: ca})
			if err != nil {
				continue
			}
			text, err := after.Text()
			if err == nil {
				ca, err = authority.Parse(text)
			}
			if err != nil {
				t.Fatal(err)
			}
			seen, retired = append(seen, result.Current, result.Next), append(retired, result.Retired)
			for _, fingerprint := range seen {
				if fingerprint != "" && ca.Includes(fingerprint) == slices.Contains(retired, fingerprint) {
					t.Fatalf("seed %d: after %s, CA %s has valid=%v", seed, step, fingerprint, ca.Includes(fingerprint))
				}
			}
			if keys, want := strings.Count(string(text), "PRIVATE KEY-----")/2, strings.Count(result.Authority, "BEGIN"); keys != want {
				t.Fatalf("seed %d: after %s, %d private keys are stored for %d CAs", seed, step, keys, want)
			}
		}
	}
}

func TestRotationCutsOffNoSiteUnannounced(t *testing.T) {
	old := firstCA(t)
	next, _ := old.Successor()
	overlap, both := old.WithNext(next), []string{old.Name(), next.Name()}
	sites := []Site{
		{Name: "plaintext", Trust: []api.FleetTrust{{}}},
		{Name: "ready", Trust: []api.FleetTrust{{CAs: both}}},
		{Name: "stale", Trust: []api.FleetTrust{{CAs: both[:1]}}},
		{Name: "old-login", Trust: []api.FleetTrust{{CAs: both, ClientCA: old.Name()}}},
		{Name: "new-login", Trust: []api.FleetTrust{{CAs: both, ClientCA: next.Name()}}},
		{Name: "gone", Unconfirmed: "is silent"},
		{Name: "file", Trust: []api.FleetTrust{{CAs: both}}, Incomplete: true},
	}
	for _, c := range []struct {
		step    string
		ca      *authority.Authority
		want    string
		refused bool
	}{
		{StepBegin, overlap, "stale old-login gone file", false},
		{StepFinish, overlap, "stale old-login gone file", true},
		{StepFinish, next, "", false},
		{StepCancel, overlap, "new-login file", true},
		{StepReplace, old, "ready stale old-login new-login gone file", true},
	} {
		facts := rotationFacts{ca: c.ca, sites: sites}
		_, _, err := planRotation(RotationRequest{Step: c.step}, facts)
		_, forced, forcedErr := planRotation(RotationRequest{Step: c.step, Force: true}, facts)
		if (err != nil) != c.refused || forcedErr != nil || strings.Join(forced.Sites, " ") != c.want || (c.refused && !strings.Contains(err.Error(), forced.Sites[0])) {
			t.Errorf("%s: %v; with force: %v, %v", c.step, err, forced.Sites, forcedErr)
		}
	}
	if _, _, err := planRotation(RotationRequest{Step: StepFinish}, rotationFacts{ca: overlap, sites: sites[:2]}); err != nil {
		t.Errorf("with sites that are ready: %v", err)
	}
	_, _, err := planRotation(RotationRequest{Step: StepReplace}, rotationFacts{ca: old, sites: sites, offline: []uint64{3}})
	if err == nil || !strings.Contains(err.Error(), "node 3") || !strings.Contains(err.Error(), "stale") {
		t.Errorf("one objection hides the other: %v", err)
	}
}
