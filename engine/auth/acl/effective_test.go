package acl

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func TestACLsThatCannotMatch(t *testing.T) {
	for want, change := range map[string]func(*Binding){
		"":                           func(*Binding) {},
		"each topic needs its own":   func(b *Binding) { b.Name = "a, b" },
		`no topic matches "read*ng"`: func(b *Binding) { b.Name = "read*ng" },
		"up to 249":                  func(b *Binding) { b.Name = strings.Repeat("a", 250) },
		"use the literal name *":     func(b *Binding) { b.Name, b.Pattern = Wildcard, Prefixed },
		`host "192.168.1.999"`:       func(b *Binding) { b.Host = "192.168.1.999" },
		`host "192.168.1.0/24"`:      func(b *Binding) { b.Host = "192.168.1.0/24" },
		`host "0.0.0.0"`:             func(b *Binding) { b.Host = "0.0.0.0" },
		`host "panel.lan"`:           func(b *Binding) { b.Host = "panel.lan" },
		"as 0:0:0:0:0:0:0:1":         func(b *Binding) { b.Host = "::1" },
		"begins with User:":          func(b *Binding) { b.Principal = "user:anna" },
		"with a space":               func(b *Binding) { b.Principal = "User: anna" },
		"needs write on a group":     func(b *Binding) { b.Type = Group },
	} {
		b := Binding{Type: Topic, Pattern: Literal, Name: "wages", Principal: "User:anna", Host: "192.0.2.1", Operation: Write, Permission: Deny}
		change(&b)
		err := b.CheckEffective()
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%+v: %v, want %q", b, err, want)
		}
	}
}

func TestACanonicalHostMatchesItsClient(t *testing.T) {
	for _, typed := range []string{"192.0.2.1", "::1", "2001:DB8::0001", "::ffff:192.0.2.1", "fe80::1%eth0"} {
		host := CanonicalHost(typed)
		client := new(Config).Client(Anonymous, netip.MustParseAddr(typed))
		if err := checkHost(host); err != nil || host != client.Host {
			t.Errorf("%s becomes %s, and the client has %s: %v", typed, host, client.Host, err)
		}
	}
}

func TestRevokeOpensNoResource(t *testing.T) {
	on := func(topic, user string, o Operation, p Permission) Binding {
		return Binding{Type: Topic, Pattern: Literal, Name: topic, Principal: UserPrefix + user, Host: Wildcard, Operation: o, Permission: p}
	}
	own := []Binding{on("shared", "anna", Read, Deny), on("wages", "anna", Read, Allow), on("wages", "anna", Write, Allow)}
	all := append([]Binding{on("shared", "bert", Read, Allow)}, own...)
	for allowIfNone, want := range map[bool][]Binding{false: nil, true: {on("wages", "anna", All, Deny)}} {
		remove, add := Revoke(all, "User:anna", allowIfNone)
		if !slices.Equal(remove, own) || !slices.Equal(add, want) {
			t.Errorf("allowIfNone=%t: removes %v, and adds %v", allowIfNone, remove, add)
		}
	}
}
