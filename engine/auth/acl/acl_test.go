package acl

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

var here = netip.MustParseAddr("192.0.2.7")

// parse reads an ACL as the tests write it: "deny User:anna@* read topic orders*", where a star
// behind a name means what begins so.
func parse(t *testing.T, text string) Binding {
	t.Helper()
	f := strings.Fields(text)
	b := Binding{Permission: Allow, Pattern: Literal, Host: Wildcard, Name: f[4], Principal: f[1]}
	if f[0] == "deny" {
		b.Permission = Deny
	}
	b.Principal, b.Host, _ = strings.Cut(f[1], "@")
	b.Operation = Operation(slices.Index(operationWords, strings.ToUpper(f[2])))
	b.Type = ResourceType(slices.Index(typeWords, strings.ToUpper(f[3])))
	if name, cut := strings.CutSuffix(f[4], "*"); cut && name != "" {
		b.Name, b.Pattern = name, Prefixed
	}
	if fault := b.Fault(); fault != "" {
		t.Fatalf("%s: %s", text, fault)
	}
	return b
}

func TestWhoMay(t *testing.T) {
	for _, c := range []struct {
		name  string
		acls  []string
		open  bool // allow.everyone.if.no.acl.found
		may   string
		super bool
		not   string
	}{
		{name: "nothing is allowed without an ACL", not: "read describe write"},
		{name: "unless a setting says so", open: true, may: "read describe write"},
		{name: "which ends with the first ACL", open: true, acls: []string{"allow User:bert@* read topic orders"}, not: "read describe write"},
		{name: "and is not about other resources", open: true, acls: []string{"allow User:bert@* read topic others"}, may: "read"},
		{name: "what is read may be described", acls: []string{"allow User:anna@* read topic orders"}, may: "read describe", not: "write alter"},
		{name: "all is all", acls: []string{"allow User:anna@* all topic orders"}, may: "read describe write describe_configs create"},
		{name: "configs", acls: []string{"allow User:anna@* alter_configs topic orders"}, may: "alter_configs describe_configs", not: "describe alter"},
		{name: "what may not be read may be described", acls: []string{"allow User:anna@* all topic orders", "deny User:anna@* read topic orders"}, may: "write describe", not: "read"},
		{name: "for everybody", acls: []string{"allow User:*@* read topic orders"}, may: "read"},
		{name: "for a host", acls: []string{"allow User:anna@192.0.2.7 read topic orders", "allow User:anna@192.0.2.8 write topic orders"}, may: "read", not: "write"},
		{name: "for names that begin so", acls: []string{"allow User:anna@* read topic ord*", "allow User:anna@* write topic orc*"}, may: "read", not: "write"},
		{name: "for every name", acls: []string{"allow User:anna@* read topic *"}, may: "read"},
		{name: "a ban counts first", acls: []string{"allow User:anna@* read topic orders", "deny User:*@* read topic o*"}, not: "read"},
		{name: "of every name too", acls: []string{"allow User:anna@* read topic orders", "deny User:anna@* all topic *"}, not: "read describe"},
		{name: "but not for super users", super: true, acls: []string{"deny User:anna@* all topic *"}, may: "read describe"},
		{name: "other types are others", acls: []string{"allow User:anna@* read group orders"}, not: "read"},
		{name: "a beginning is no name", acls: []string{"allow User:anna@* read topic order"}, not: "read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := Config{AllowIfNone: c.open}
			if c.super {
				cfg.SuperUsers = []string{"User:anna"}
			}
			who := cfg.Client("User:anna", here)
			var set Set
			for _, text := range c.acls {
				set = set.With(parse(t, text))
			}
			for want, operations := range map[bool]string{true: c.may, false: c.not} {
				for _, o := range strings.Fields(operations) {
					if v := set.Authorize(&who, Operation(slices.Index(operationWords, strings.ToUpper(o))), Topic, "orders"); v.Allowed() != want {
						t.Errorf("%s: %s", o, v)
					}
				}
			}
		})
	}
}

// naive are the rules in the plainest form: every ACL is looked at.
func naive(acls map[Binding]bool, c *Client, o Operation, t ResourceType, name string) bool {
	applies := Filter{Type: t, Pattern: Match, Name: &name, Operation: AnyOperation, Permission: AnyPermission}
	patternsFor, allowed := false, false
	for b := range acls {
		if !applies.Matches(b) {
			continue
		}
		patternsFor = true
		if b.Principal != c.Principal && b.Principal != "User:*" || b.Host != c.Host && b.Host != "*" {
			continue
		}
		if b.Permission == Deny && (b.Operation == o || b.Operation == All) {
			return false
		}
		allowed = allowed || b.Permission == Allow && allowing(o)&(1<<b.Operation) != 0
	}
	return allowed || !patternsFor && c.allowIfNone
}

// Names that begin alike, and those that a search in order could confuse.
var names = rapid.SampledFrom([]string{"*", "a", "aa", "ab", "aba", "abab", "abb", "abc", "b", "ba", "a/b,c*", "\x00", "a\x00", "aa\xff"})

func bindings() *rapid.Generator[Binding] {
	return rapid.Custom(func(t *rapid.T) Binding {
		return Binding{
			Type: rapid.SampledFrom([]ResourceType{Topic, Group}).Draw(t, "type"), Pattern: rapid.SampledFrom([]PatternType{Literal, Prefixed}).Draw(t, "pattern"),
			Name: names.Draw(t, "name"), Principal: rapid.SampledFrom([]string{"User:a", "User:b", "User:*"}).Draw(t, "principal"),
			Host:      rapid.SampledFrom([]string{"*", "192.0.2.7", "", "x"}).Draw(t, "host"),
			Operation: Operation(rapid.IntRange(int(All), int(AlterConfigs)).Draw(t, "operation")), Permission: rapid.SampledFrom([]Permission{Deny, Allow, Allow}).Draw(t, "permission"),
		}
	})
}

func TestLikeThePlainRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var set Set
		acls := map[Binding]bool{}
		cfg := Config{AllowIfNone: rapid.Bool().Draw(t, "open")}
		who := cfg.Client("User:a", here)
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			b := bindings().Draw(t, "acl")
			if back, err := ParseKey(b.Key()); utf8.ValidString(b.Name) && (err != nil || back != b) || strings.Contains(b.Key(), "/") {
				t.Fatalf("%+v is read as %+v: %v", b, back, err)
			}
			before, n := set, set.Len()
			if rapid.IntRange(0, 3).Draw(t, "change") > 0 {
				set, acls[b] = set.With(b), true
			} else {
				set = set.Without(b)
				delete(acls, b)
			}
			if before.Len() != n || set.Len() != len(acls) || set.Has(b) != acls[b] {
				t.Fatalf("%d ACLs, want %d", set.Len(), len(acls))
			}
			for o := Read; o <= AlterConfigs; o++ {
				name := names.Draw(t, "asked")
				if v := set.Authorize(&who, o, Topic, name); v.Allowed() != naive(acls, &who, o, Topic, name) {
					t.Fatalf("%s %q: %s, with %v", o, name, v, acls)
				}
			}
		}
		f := Filter{Type: AnyType, Pattern: rapid.SampledFrom([]PatternType{AnyPattern, Match, Literal, Prefixed}).Draw(t, "filter"), Operation: AnyOperation, Permission: AnyPermission}
		if name := names.Draw(t, "filtered"); rapid.Bool().Draw(t, "named") {
			f.Name = &name
		}
		got := slices.Collect(set.Matching(f))
		maps.DeleteFunc(acls, func(b Binding, _ bool) bool { return !f.Matches(b) })
		for _, b := range got {
			if !acls[b] {
				t.Fatalf("%+v is found by %+v", b, f)
			}
		}
		if len(got) != len(acls) {
			t.Fatalf("%d ACLs are found, want %d", len(got), len(acls))
		}
	})
}

func TestAnyResource(t *testing.T) {
	for want, sets := range map[bool][]string{
		true: {
			"allow User:anna@* write topic x", "allow User:*@* all topic x*", "allow User:anna@* write topic *,deny User:anna@* write topic x",
			"allow User:anna@* write topic xyz,deny User:anna@* write topic xyza*,deny User:anna@* write topic xy", "allow User:anna@* write topic xyz,deny User:bert@* write topic x*",
		},
		false: {
			"", "allow User:anna@* read topic x", "allow User:anna@* write group x", "allow User:anna@* write topic xyz,deny User:anna@* write topic x*",
			"allow User:anna@* write topic x,deny User:*@* all topic *", "allow User:anna@* write topic x,deny User:anna@* write topic x",
		},
	} {
		for _, texts := range sets {
			var set Set
			for _, text := range strings.FieldsFunc(texts, func(r rune) bool { return r == ',' }) {
				set = set.With(parse(t, text))
			}
			who := new(Config).Client("User:anna", here)
			if set.AuthorizeAny(&who, Write, Topic) != want {
				t.Errorf("%q: want %v", texts, want)
			}
		}
	}
}

func TestHostsAsJavaWritesThem(t *testing.T) {
	for addr, want := range map[string]string{
		"192.0.2.7": "192.0.2.7", "::ffff:192.0.2.7": "192.0.2.7", "::1": "0:0:0:0:0:0:0:1", "2001:db8::a0:0:1": "2001:db8:0:0:0:a0:0:1", "fe80::1%eth0": "fe80:0:0:0:0:0:0:1%eth0",
	} {
		if got := HostOf(netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is %s, want %s", addr, got, want)
		}
	}
}

func TestFaults(t *testing.T) {
	good := Binding{Topic, Literal, "orders", "User:anna", "*", Read, Allow}
	if f := good.Fault(); f != "" {
		t.Error(f)
	}
	for want, change := range map[string]func(*Binding){
		"only valid name":  func(b *Binding) { b.Type = Cluster },
		"empty":            func(b *Binding) { b.Name = "" },
		"resourceType ANY": func(b *Binding) { b.Type = AnyType },
		"resourceType UNK": func(b *Binding) { b.Type = 99 },
		"patternType MAT":  func(b *Binding) { b.Pattern = Match },
		"operation UNK":    func(b *Binding) { b.Operation = -1 },
		"permissionType":   func(b *Binding) { b.Permission = 0 },
		"no colon":         func(b *Binding) { b.Principal = "anna" },
		"UTF-8":            func(b *Binding) { b.Host = "\xff" },
		"1000 bytes":       func(b *Binding) { b.Name = strings.Repeat("x", 1000) },
	} {
		b := good
		if change(&b); !strings.Contains(b.Fault(), want) {
			t.Errorf("%q, want %q", b.Fault(), want)
		}
	}
	if (Filter{Type: 1, Pattern: 1, Operation: 1, Permission: 1}).Fault() != "" || (Filter{Type: 1, Pattern: 9, Operation: 1, Permission: 1}).Fault() == "" || (Filter{Type: 1, Pattern: 1, Operation: 1}).Fault() == "" {
		t.Error("filters are checked in a wrong way")
	}
}

// many are 10,000 ACLs: half of them about one topic, half about one each.
func many() (set Set) {
	for i := range 5000 {
		user := fmt.Sprintf("User:sensor-%d", i)
		set = set.With(Binding{Topic, Literal, "readings", user, "*", Write, Allow})
		set = set.With(Binding{Topic, Prefixed, fmt.Sprintf("site-%d.", i), user, "*", Read, Allow})
	}
	return set
}

func BenchmarkAuthorize(b *testing.B) {
	set := many()
	who := new(Config).Client("User:sensor-2500", here)
	for _, name := range []string{"readings", "site-2500.temperature", "others"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				set.Authorize(&who, Write, Topic, name)
			}
		})
	}
	b.Run("any", func(b *testing.B) {
		nobody := new(Config).Client("User:x", here)
		for b.Loop() {
			set.AuthorizeAny(&nobody, Write, Topic)
		}
	})
}
