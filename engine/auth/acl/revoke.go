package acl

import (
	"cmp"
	"slices"
)

// Revoke returns the changes that take all ACLs from a principal, sorted by key. Apply the removals
// first.
//
// With allowIfNone (Config.AllowIfNone), a resource without ACLs is open to every client. A resource
// that only this principal's ACLs name then gets an ACL that denies the principal everything.
func Revoke(all []Binding, principal string, allowIfNone bool) (remove, add []Binding) {
	closing := func(b Binding) Binding {
		return Binding{Type: b.Type, Pattern: b.Pattern, Name: b.Name, Principal: principal, Host: Wildcard, Operation: All, Permission: Deny}
	}
	closed := map[Binding]bool{}
	for _, b := range all {
		if b.Principal == principal {
			remove = append(remove, b)
		} else {
			closed[closing(b)] = true
		}
	}
	slices.SortFunc(remove, func(a, b Binding) int { return cmp.Compare(a.Key(), b.Key()) })
	for _, b := range remove {
		if deny := closing(b); allowIfNone && !closed[deny] {
			closed[deny] = true
			add = append(add, deny)
		}
	}
	return remove, add
}
