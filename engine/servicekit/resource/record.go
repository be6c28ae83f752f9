package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// pending replaces a resource's digest from before its change until the end of the apply.
const pending = "pending"

// Record lists the resources that the site file owns. It maps each ID to a digest of the values that
// Kind.Read returned after the last apply, which include no secrets.
type Record map[string]string

// Begin returns the record to store before the first change. It owns the old and the new resources, so
// that any later file cleans up after an interruption.
func (r Record) Begin(p *Plan) Record {
	next := Record{}
	maps.Copy(next, r)
	for _, c := range p.Changes {
		next[c.Resource] = pending
	}
	return next
}

// Finish returns the record to store after the last change, given the resulting cluster.
func (r Record) Finish(kinds []*Kind, p *Plan, have State) Record {
	next := Record{}
	maps.Copy(next, r)
	maps.DeleteFunc(next, func(id, _ string) bool { return have.knows(id) }) // a later release's kinds stay
	for id, digest := range digests(kinds, have) {
		if p.Listed[id] {
			next[id] = digest
		}
	}
	for _, id := range p.held {
		next[id] = r[id]
	}
	Compact(next)
	for _, c := range p.Changes {
		if c.Blocked {
			next[c.Resource] = pending
		}
	}
	return next
}

// Pending returns the resources whose changes may not have been made.
func (r Record) Pending() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(id string) bool { return r[id] != pending })
}

// Drifted returns the resources that have been changed or deleted since the last apply.
func (r Record) Drifted(kinds []*Kind, have State) []string {
	now, chosen := digests(kinds, have), digests(kinds, have.withoutAutomatic(kinds))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(id string) bool {
		return r[id] == pending || r[id] == now[id] || r[id] == chosen[id] || !have.knows(id)
	})
}

// withoutAutomatic returns the resources of the kinds that have automatic values, without those values.
func (s State) withoutAutomatic(kinds []*Kind) State {
	chosen := State{}
	for _, k := range kinds {
		if k.Automatic == nil {
			continue
		}
		chosen[k.Name] = map[string]Values{}
		for name, values := range s[k.Name] {
			values = maps.Clone(values)
			maps.DeleteFunc(values, func(key, value string) bool { return k.Automatic[key] == value })
			chosen[k.Name][name] = values
		}
	}
	return chosen
}

func (s State) knows(id string) bool {
	kind, _, _ := strings.Cut(id, "/")
	_, known := s[kind]
	return known
}

func digests(kinds []*Kind, have State) Record {
	all := Record{}
	for _, k := range kinds {
		for name, values := range have[k.Name] {
			values = maps.Clone(values)
			for _, key := range k.Evolving {
				delete(values, key)
			}
			sum := sha256.Sum256(fmt.Appendf(nil, "%+q", values)) // fmt sorts the keys
			all[k.ID(name)] = hex.EncodeToString(sum[:8])
		}
	}
	return all
}
