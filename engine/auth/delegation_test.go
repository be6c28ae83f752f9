package auth

import (
	"encoding/base64"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/xdg-go/scram"
)

// byToken logs in as Java's client does with tokenauth.
func byToken(t *testing.T, u *Users, id, secret string, now time.Time) (*Login, *Client, error) {
	t.Helper()
	l, err := u.Begin(ScramSHA256, netip.Addr{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	l.Now = now
	client, err := scram.SHA256.NewClientUnprepped(id, secret, "")
	if err != nil {
		t.Fatal(err)
	}
	c := client.WithNonceGenerator(func() string { return "mine,tokenauth=true" }).NewConversation() // the extension stands behind the nonce
	first, _ := c.Step("")
	response, _, err := l.Step([]byte(first))
	if err != nil {
		return l, nil, err
	}
	f := string(response)
	salt, rest := f[len("r=mine"):], ""
	for i := range salt {
		if salt[i] == ',' {
			salt, rest = salt[:i], salt[i+1:]
			break
		}
	}
	final := "c=biws,r=mine" + salt
	_, who, err := l.Step([]byte(final + ",p=" + proofOf(t, secret, first[len("n,,"):]+","+f+","+final, rest[:len(rest)-len(",i=4096")])))
	return l, who, err
}

func TestDelegationTokens(t *testing.T) {
	ctx, u, now := t.Context(), New(new(Memory)), time.Unix(1_800_000_000, 0)
	if NewDelegations(new(Memory), DelegationRules{}) != nil {
		t.Error("there are tokens without a key")
	}
	d := NewDelegations(new(Memory), DelegationRules{Key: "k", Last: 7 * time.Hour, Each: time.Hour})
	u.Tokens = d
	if err := u.Create(ctx, "anna", "correct horse", NoRole, false); err != nil {
		t.Fatal(err)
	}
	token, err := d.Create(ctx, Delegation{Requester: "User:anna", Renewers: []string{"User:bert"}}.Of(u.Called("anna")), 0, now)
	if err != nil || !token.Expires.Equal(now.Add(time.Hour)) || !token.Last.Equal(now.Add(7*time.Hour)) {
		t.Fatalf("%+v %v", token, err)
	}
	secret := d.Secret(token)
	text := base64.StdEncoding.EncodeToString(secret)
	l, who, err := byToken(t, u, token.ID, text, now)
	if err != nil || who == nil || who.Name != "anna" || !u.Is(*who) || !l.ByToken || !l.Ends.Equal(token.Expires) {
		t.Fatalf("%v %v", who, err)
	}
	for name, c := range map[string]struct {
		id, secret string
		now        time.Time
	}{"another secret": {token.ID, "x", now}, "another token": {"x", text, now}, "too late": {token.ID, text, now.Add(2 * time.Hour)}} {
		if _, who, err := byToken(t, u, c.id, c.secret, c.now); who != nil || !IsRefusal(err) {
			t.Errorf("%s: %v %v", name, who, err)
		}
	}
	if _, who, _ := attempt(t, u, ScramSHA256, token.ID, text); who != nil {
		t.Error("a token is a user's name")
	}
	for _, step := range []struct {
		who    string
		period time.Duration
		ends   bool
		after  time.Duration
		want   time.Duration // from the beginning
		err    error
	}{
		{"carl", 0, false, 0, 0, ErrNotRenewer},
		{"bert", 0, false, 30 * time.Minute, 90 * time.Minute, nil},
		{"anna", 10 * time.Minute, false, time.Hour, 70 * time.Minute, nil},
		{"anna", 9 * time.Hour, true, time.Hour, 7 * time.Hour, nil},
		{"anna", -1, true, 2 * time.Hour, 2 * time.Hour, nil},
		{"anna", 0, false, 2 * time.Hour, 0, ErrNoToken},
	} {
		ends, err := d.Renew(ctx, secret, u.Called(step.who), step.period, step.ends, now.Add(step.after))
		if !errors.Is(err, step.err) || err == nil && !ends.Equal(now.Add(step.want)) {
			t.Errorf("%+v: %v %v", step, ends, err)
		}
	}
	old, err := d.Create(ctx, Delegation{}.Of(u.Called("anna")), time.Minute, now)
	if err != nil || len(d.All(now)) != 1 || len(d.All(now.Add(time.Hour))) != 0 {
		t.Fatalf("%v %v", old, err)
	}
	if _, err := d.Renew(ctx, d.Secret(old), u.Called("anna"), 0, false, now.Add(time.Hour)); !errors.Is(err, ErrTokenOver) {
		t.Errorf("after its time: %v", err)
	}
	if d.Sweep(ctx, now.Add(time.Hour)); len(d.tree.Keys()) != 0 {
		t.Error("old tokens stay")
	}
}

// A token ends with its owner. Neither the next user of that name, nor a user of the name that
// somebody else vouches for, is its owner.
func TestTokensEndWithTheirOwner(t *testing.T) {
	ctx, u, now := t.Context(), New(new(Memory)), time.Unix(1_800_000_000, 0)
	d := NewDelegations(new(Memory), DelegationRules{Key: "k", Last: 7 * time.Hour, Each: time.Hour})
	u.Tokens = d
	logsIn := func(owner Client) func() (*Client, error) {
		token, err := d.Create(ctx, Delegation{}.Of(owner), 0, now)
		if err != nil {
			t.Fatal(err)
		}
		return func() (*Client, error) {
			_, who, err := byToken(t, u, token.ID, base64.StdEncoding.EncodeToString(d.Secret(token)), now)
			return who, err
		}
	}
	durable := logsIn(External("anna"))
	if err := u.Create(ctx, "anna", "correct horse", Admin, false); err != nil {
		t.Fatal(err)
	}
	first := logsIn(u.Called("anna"))
	if who, err := first(); err != nil || u.RoleOf(*who) != Admin {
		t.Errorf("the owner's: %v %v", who, err)
	}
	if who, err := durable(); err != nil || *who != External("anna") || u.RoleOf(*who) != NoRole {
		t.Errorf("that of one for whom others vouch: %v %v", who, err)
	}
	if err := u.Delete(ctx, "anna"); err != nil {
		t.Fatal(err)
	}
	if who, err := first(); who != nil || !IsRefusal(err) {
		t.Errorf("after the owner was deleted: %v %v", who, err)
	}
	if err := u.Create(ctx, "anna", "another horse", Admin, false); err != nil {
		t.Fatal(err)
	}
	if who, err := first(); who != nil || !IsRefusal(err) {
		t.Errorf("the next user of that name: %v %v", who, err)
	}
}

// Whoever can log in can make tokens. None of them takes all the room that there is for tokens, or much
// memory of every node.
func TestOneUserTakesFewTokens(t *testing.T) {
	ctx, now := t.Context(), time.Unix(1_800_000_000, 0)
	d := NewDelegations(new(Memory), DelegationRules{Key: "k", Last: 7 * time.Hour, Each: time.Hour})
	if _, err := d.Create(ctx, Delegation{Requester: "User:anna", Renewers: []string{"User:" + strings.Repeat("x", delegationBytesMax)}}, 0, now); !errors.Is(err, ErrManyTokens) {
		t.Errorf("a token with a long list: %v", err)
	}
	for i := range delegationsEachMax {
		if _, err := d.Create(ctx, Delegation{Requester: "User:anna"}, 0, now); err != nil {
			t.Fatalf("token %d: %v", i, err)
		}
	}
	if _, err := d.Create(ctx, Delegation{Requester: "User:anna"}, 0, now); !errors.Is(err, ErrManyTokens) {
		t.Errorf("one more: %v", err)
	}
	if _, err := d.Create(ctx, Delegation{Requester: "User:bert"}, 0, now); err != nil {
		t.Errorf("another user's: %v", err)
	}
	if _, err := d.Create(ctx, Delegation{Requester: "User:anna"}, 0, now.Add(8*time.Hour)); err != nil {
		t.Errorf("when the time of the others is over: %v", err)
	}
}
