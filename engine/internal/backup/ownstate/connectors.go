package ownstate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/archive"
	"cairn/engine/internal/services/connect/stored"
	"cairn/engine/limits"
)

// A backup has the definitions and secrets of connectors, but never their state. The state holds
// producer IDs, and two clusters that used the same producer ID would lose records.

// connectorTables are the znodes whose children a backup includes in addition to stateTables.
var connectorTables = [...]string{stored.Secrets, stored.Definitions}

// connectorZnodes returns the znodes of the connectors, except for those of cairn.toml.
func connectorZnodes(t *znode.Tree) (all []archive.Znode) {
	definitions, secrets := Children(t, stored.Definitions), Children(t, stored.Secrets)
	for _, p := range slices.Sorted(maps.Keys(definitions)) {
		if secret := stored.Secrets + strings.TrimPrefix(p, stored.Definitions); !stored.FromFile(definitions[p]) {
			all = append(all, archive.Znode{Path: secret, Data: secrets[secret]}, archive.Znode{Path: p, Data: definitions[p]})
		}
	}
	return all
}

// mergeConnectors adds the changes that restore a backup's connectors. A connector that the cluster
// has already stays as it is. taken lists the names of those connectors.
func (s *State) mergeConnectors(saved []archive.Znode, taken []string) error {
	definitions := rowsOf(saved, stored.Definitions)
	var restored []string
	for _, name := range definitions.Keys() {
		if slices.Contains(taken, name) {
			s.Notes = append(s.Notes, fmt.Sprintf("connector %s was not restored, because the cluster has a connector of that name", name))
			continue
		}
		for _, table := range connectorTables {
			p := table + "/" + name
			data, err := stored.Restorable(p, dataOf(saved, p))
			if err != nil {
				return fmt.Errorf("cannot restore the connector %.200q: %w", name, err)
			}
			s.changes = append(s.changes, change{Znode: archive.Znode{Path: p, Data: data}})
		}
		restored = append(restored, name)
	}
	switch total := len(restored) + len(taken); {
	case len(restored) == 0:
	case total > limits.ConnectorsMax:
		return fmt.Errorf("the cluster would have %d connectors, but the limit is %d: delete some first", total, limits.ConnectorsMax)
	default:
		s.Notes = append(s.Notes, "these connectors were restored without their positions (only transforms keep theirs), and do not run until `cairn connect resume NAME`: "+strings.Join(restored, ", "))
	}
	return nil
}

// connectorNames returns the names of the connectors in a tree.
func connectorNames(t *znode.Tree) (names []string) {
	for p := range Children(t, stored.Definitions) {
		names = append(names, strings.TrimPrefix(p, stored.Definitions+"/"))
	}
	return names
}
