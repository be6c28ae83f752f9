package link

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"cairn/platform/identity"
	"cairn/platform/timetest"
)

// Each node lists an outdated key for the other, as after replacements that it has missed.
func TestNodesAtTheirListedAddressesConnectWithNewKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeyed(t, newKey(t), newKey(t))
		k.a.SetKeys(Keys{Of: map[uint64]identity.Public{2: newKey(t).Public()}, ByAddress: true})
		k.b.SetKeys(Keys{Of: map[uint64]identity.Public{1: newKey(t).Public()}, ByAddress: true})
		eventually(t, "the nodes use TLS", func() bool { return !k.wire.has(k.talk(t)) })

		k.a.SetKeys(Keys{Of: map[uint64]identity.Public{2: newKey(t).Public()}, ByAddress: true, Only: true})
		if _, err := k.b.Request(Raft, 1, []byte("status")); err == nil {
			t.Error("an address authenticates a node although listed keys are required")
		}
	})
}

type callerEcho struct{ *space }

func (callerEcho) HandleRequestFrom(c Caller, request []byte) []byte {
	if string(request) == "silence" {
		return nil
	}
	return fmt.Appendf(nil, "inquiry %v, authenticated %v", c.Inquiry, c.Authenticated)
}

func TestMachineAtAnotherAddressMayOnlyInquire(t *testing.T) {
	const inquiry, member = "inquiry true, authenticated false", "inquiry false, authenticated false"
	listed := newKey(t)
	for name, c := range map[string]struct {
		node uint64
		key  *identity.Key
		want string
	}{
		"a member's ID in plaintext":   {2, nil, ""},
		"a member's ID with a new key": {2, newKey(t), inquiry},
		"a member's ID with its key":   {2, listed, member},
		"a new ID":                     {3, nil, inquiry},
	} {
		synctest.Test(t, func(t *testing.T) {
			deps, cfg := Deps{Listen: timetest.Listen, Dial: timetest.DialContext}, testConfig(1)
			cfg.Key, cfg.Peers = newKey(t), Peers{2: {"127.0.0.1:1"}}
			l := beginOn(t, cfg, deps, &space{})
			l.Handle(Raft, callerEcho{&space{}})
			l.SetKeys(Keys{Of: map[uint64]identity.Public{2: listed.Public()}, ByAddress: true})
			l.Start()

			cfg = testConfig(c.node)
			cfg.Key, cfg.Peers = c.key, Peers{1: {l.Listener().Address().String()}}
			other := beginOn(t, cfg, deps, &space{})
			if got, err := other.Request(Raft, 1, []byte("status")); string(got) != c.want {
				t.Errorf("%s: response %q, %v; want %q", name, got, err, c.want)
			}
			if _, err := other.Request(Raft, 1, []byte("silence")); errors.Is(err, errNoResponse) != (c.want == member) {
				t.Errorf("%s: a request without a response: %v", name, err)
			}
			pipe, err := other.Open(Raft, 1)
			if err == nil {
				_ = pipe.Close()
			}
			if (err == nil) != (c.want == member) {
				t.Errorf("%s: open a pipe: %v", name, err)
			}
		})
	}
}

// A new node at an address that the member does not know soon uses up its handshakes.
func TestFailedRequestShowsThatTLSIsRequired(t *testing.T) {
	listed := map[uint64]identity.Public{2: newKey(t).Public()}
	for name, c := range map[string]struct {
		cluster string
		keys    Keys
		want    bool
	}{
		"a member that checks addresses": {"", Keys{Of: listed, ByAddress: true}, true},
		"a member that requires keys":    {"", Keys{Of: listed, Only: true}, true},
		"an empty node":                  {"", Keys{}, false},
		"a machine that bootstraps":      {"lobby", Keys{Only: true}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			deps, cfg := Deps{Listen: timetest.Listen, Dial: timetest.DialContext}, testConfig(1)
			cfg.Key, cfg.Peers = newKey(t), Peers{2: {"127.0.0.1:1"}}
			cfg.Cluster += c.cluster
			l := beginOn(t, cfg, deps, &space{})
			l.Handle(Raft, callerEcho{&space{}})
			l.SetKeys(c.keys)
			l.Start()

			cfg = testConfig(2)
			cfg.Key, cfg.Peers = newKey(t), Peers{1: {l.Listener().Address().String()}}
			other := beginOn(t, cfg, deps, &space{})
			for i := range 2 * attemptsAtOnceEach {
				if _, err := other.Request(Raft, 1, []byte("silence")); errors.Is(err, ErrTLSRequired) != c.want {
					t.Errorf("%s: request %d: %v", name, i, err)
				}
			}
		})
	}
}
