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
