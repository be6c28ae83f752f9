// Command aclsteps prints a random sequence of changes of ACLs and of questions about them, each
// with the answer that cairn's rules give (cairn/engine/auth/acl). acls.java puts the same to
// Kafka's StandardAuthorizer and compares.
//
//	aclsteps SEED STEPS
//
// A step is a line, and its fields stand between tabs. No name has a character below the star: with
// an ACL for !a, StandardAuthorizer 4.3.1 looks for ever for those of !b.
package main

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/auth/acl"
)

var (
	// Names that begin alike, in scripts that Java and Go order in different ways.
	names      = []string{"*", "a", "aa", "ab", "aba", "abab", "abb", "abc", "b", "ba", "orders", "orders.eu", "orders.eu.1", "ord", "o", "ß", "ßa", "ｚ", "𝄞", "𝄞a", "a𝄞", "aｚ"}
	principals = []string{"User:anna", "User:bert", "User:CN=x,O=y", "User:ANONYMOUS"}
	addresses  = []string{"192.0.2.7", "192.0.2.8", "2001:db8::7"}
	types      = []acl.ResourceType{acl.Topic, acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID}
)

func main() {
	if len(os.Args) != 3 {
		fail("usage: aclsteps SEED STEPS")
	}
	seed, err := strconv.ParseUint(os.Args[1], 10, 64)
	if err != nil {
		fail(err)
	}
	steps, err := strconv.Atoi(os.Args[2])
	if err != nil {
		fail(err)
	}
	out := bufio.NewWriter(os.Stdout)
	s := sequence{random: rand.New(rand.NewPCG(seed, 0)), report: func(fields ...any) {
		_, _ = fmt.Fprintln(out, strings.Join(texts(fields), "\t"))
	}}
	for range steps {
		s.step()
	}
	if err := out.Flush(); err != nil {
		fail(err)
	}
}

func fail(why any) {
	_, _ = fmt.Fprintln(os.Stderr, why)
	os.Exit(2)
}

func texts(fields []any) (list []string) {
	for _, f := range fields {
		list = append(list, fmt.Sprint(f))
	}
	return list
}

type sequence struct {
	random *rand.Rand
	report func(fields ...any)
	config acl.Config
	set    acl.Set
	acls   []acl.Binding // those in set, which are named by their places: 0, 1, …
	made   int
	ids    []int
}

func pick[T any](s *sequence, list []T) T { return list[s.random.IntN(len(list))] }

func (s *sequence) step() {
	switch n := s.random.IntN(100); {
	case s.made == 0 || n < 1:
		s.config = acl.Config{AllowIfNone: s.random.IntN(2) == 0}
		if s.random.IntN(2) == 0 {
			s.config.SuperUsers = []string{pick(s, principals)}
		}
		s.report("config", strings.Join(s.config.SuperUsers, ";"), s.config.AllowIfNone)
		s.made++
	case n < 20:
		s.add()
	case n < 38 && len(s.acls) > 0:
		i := s.random.IntN(len(s.acls))
		s.report("remove", s.ids[i])
		s.set = s.set.Without(s.acls[i])
		s.acls, s.ids = slices.Delete(s.acls, i, i+1), slices.Delete(s.ids, i, i+1)
	case n < 45:
		s.list()
	case n < 50:
		who, address := s.client()
		t, o := pick(s, []acl.ResourceType{acl.Topic, acl.Group}), s.operation()
		s.report("any", who.Principal, address, o, t, s.set.AuthorizeAny(&who, o, t))
	default:
		who, address := s.client()
		t, o := pick(s, types), s.operation()
		name := s.name(t)
		s.report("may", who.Principal, address, o, t, name, s.set.Authorize(&who, o, t, name).Allowed())
	}
}

func (s *sequence) client() (acl.Client, string) {
	address := pick(s, addresses)
	return s.config.Client(pick(s, principals), netip.MustParseAddr(address)), address
}

func (s *sequence) operation() acl.Operation {
	return acl.Read + acl.Operation(s.random.IntN(int(acl.IdempotentWrite-acl.Read)+1))
}

func (s *sequence) name(t acl.ResourceType) string {
	if t == acl.Cluster {
		return acl.ClusterName
	}
	return pick(s, names)
}

func (s *sequence) add() {
	t := pick(s, types)
	b := acl.Binding{
		Type: t, Pattern: pick(s, []acl.PatternType{acl.Literal, acl.Prefixed}), Name: s.name(t), Principal: pick(s, append([]string{"User:*"}, principals...)),
		Host: pick(s, []string{"*", "*", "192.0.2.7", "2001:db8:0:0:0:0:0:7", "2001:db8::7"}), Operation: s.operation(), Permission: pick(s, []acl.Permission{acl.Deny, acl.Allow, acl.Allow}),
	}
	if s.random.IntN(4) == 0 {
		b.Operation = acl.All
	}
	if b.Fault() != "" || s.set.Has(b) {
		return
	}
	s.made++
	s.report("add", s.made, b.Type, b.Pattern, b.Name, b.Principal, b.Host, b.Operation, b.Permission)
	s.set, s.acls, s.ids = s.set.With(b), append(s.acls, b), append(s.ids, s.made)
}

// list has ACLs listed by a filter; the answer is their numbers, in order.
func (s *sequence) list() {
	f := acl.Filter{
		Type: pick(s, append([]acl.ResourceType{acl.AnyType}, types...)), Pattern: pick(s, []acl.PatternType{acl.AnyPattern, acl.Match, acl.Literal, acl.Prefixed}),
		Operation: acl.AnyOperation, Permission: pick(s, []acl.Permission{acl.AnyPermission, acl.Deny, acl.Allow}),
	}
	name, principal, host := s.name(f.Type), pick(s, principals), "*"
	if s.random.IntN(3) > 0 {
		f.Name = &name
	}
	if s.random.IntN(3) == 0 {
		f.Principal = &principal
	}
	if s.random.IntN(3) == 0 {
		f.Host = &host
	}
	if s.random.IntN(3) == 0 {
		f.Operation = s.operation()
	}
	var found []int
	for b := range s.set.Matching(f) {
		found = append(found, s.ids[slices.Index(s.acls, b)])
	}
	slices.Sort(found)
	s.report("list", f.Type, f.Pattern, orNull(f.Name), orNull(f.Principal), orNull(f.Host), f.Operation, f.Permission, strings.Trim(fmt.Sprint(found), "[]"))
}

func orNull(text *string) string {
	if text == nil {
		return "null"
	}
	return *text
}
