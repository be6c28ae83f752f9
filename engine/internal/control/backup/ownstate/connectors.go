package ownstate

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"cairn/engine/broker/catalog"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/internal/services/connect/stored"
	"cairn/engine/internal/storage/archive"
	"cairn/engine/limits"
)

// A backup has the definitions, secrets and states of connectors. They are read before the consistency
// point, so a restored task may repeat records, but skips none. Each type replaces the producer IDs and
// topic IDs in its state (task.RestoredKey).

// restoredTopicsBytesMax limits the description of the topics that each restored task gets.
const restoredTopicsBytesMax = 128 << 10

// connectorTables are the znodes whose children a backup includes in addition to stateTables.
var connectorTables = [...]string{stored.Secrets, stored.Definitions}

// connectorZnodes returns the znodes of the connectors.
func connectorZnodes(t *znode.Tree) (all []archive.Znode) {
	for _, name := range slices.Sorted(slices.Values(connectorNames(t))) {
		definition, stat, _ := t.Peek(stored.Definitions + "/" + name)
		secrets, _, _ := t.Peek(stored.Secrets + "/" + name)
		rows := Children(t, stored.Restored+"/"+name) // not empty just after a restore
		t.Walk(stored.StatePath(stat.Czxid), func(p string, data []byte, _ jute.Stat) bool {
			if _, slot, child, ok := stored.SplitState(p); ok {
				rows[stored.RestoredPath(name, slot, child)] = data
			}
			return true
		})
		rows[stored.Definitions+"/"+name], rows[stored.Secrets+"/"+name] = definition, secrets
		for _, p := range slices.Sorted(maps.Keys(rows)) {
			all = append(all, archive.Znode{Path: p, Data: rows[p]})
		}
	}
	return all
}

// isTaskState reports whether a znode of a backup is a valid part of a task's state.
func isTaskState(z archive.Znode) bool {
	_, _, _, ok := stored.SplitRestored(z.Path)
	return ok && jute.ValidPath(z.Path) && len(z.Data) <= limits.TaskChangeBytesMax
}

// mergeConnectors adds the changes that restore a backup's connectors. If the cluster has the same
// connector, that keeps its settings and gets the backup's state. Another one of its name stays as it is.
func (s *State) mergeConnectors(m *archive.Manifest, t *znode.Tree) error {
	definitions, before := rowsOf(m.State, stored.Definitions), len(connectorNames(t))
	_, _, interrupted := t.Peek(catalog.RestorePath)
	total := before
	var paused, files []string
	for _, name := range definitions.Keys() {
		definition, secrets := archive.Znode{Path: stored.Definitions + "/" + name}, archive.Znode{Path: stored.Secrets + "/" + name}
		for _, z := range []*archive.Znode{&secrets, &definition} {
			var err error
			if z.Data, err = stored.Restorable(z.Path, dataOf(m.State, z.Path), m.Header.ClusterID); err != nil {
				return fmt.Errorf("cannot restore the connector %.200q: %w", name, err)
			}
		}
		current, _, exists := t.Peek(definition.Path)
		_, _, leftover := t.Peek(stored.Restored + "/" + name)
		switch rewound := stored.Rewound(current, definition.Data); {
		case !exists:
			total++
		case rewound != nil:
			definition.Data = rewound
			secrets.Data, _, _ = t.Peek(secrets.Path)
		case !interrupted || !leftover:
			s.Notes = append(s.Notes, fmt.Sprintf("connector %s was not restored, because the cluster has a connector of that name", name))
			continue
		}
		s.mergeTaskStates(m.State, t, stored.Restored+"/"+name) // complete before the definition exists
		s.changes = append(s.changes, change{Znode: secrets}, change{Znode: definition, recreate: true})
		if stored.AwaitsResume(definition.Data) {
			paused = append(paused, name)
		} else {
			files = append(files, name)
		}
	}
	if total > max(limits.ConnectorsMax, before) {
		return fmt.Errorf("the cluster would have %d connectors, but the limit is %d: delete some first", total, limits.ConnectorsMax)
	}
	if paused != nil {
		s.Notes = append(s.Notes, "these connectors were restored, and do not run until `cairn connect resume NAME`: "+strings.Join(paused, ", "))
	}
	if files != nil {
		s.Notes = append(s.Notes, "these connectors continue at their positions once cairn.toml has their tables: "+strings.Join(files, ", "))
	}
	return nil
}

// mergeTaskStates adds the changes that give a znode the backup's children, and no others that an
// interrupted restore has left.
func (s *State) mergeTaskStates(saved []archive.Znode, t *znode.Tree, parent string) {
	s.changes = append(s.changes, change{Znode: archive.Znode{Path: parent}})
	left, want := Children(t, parent), rowsOf(saved, parent)
	for _, name := range want.Keys() {
		delete(left, parent+"/"+name)
		s.changes = append(s.changes, change{Znode: archive.Znode{Path: parent + "/" + name, Data: want[name]}})
	}
	for _, p := range slices.Sorted(maps.Keys(left)) {
		s.changes = append(s.changes, change{Znode: archive.Znode{Path: p}, remove: true})
	}
}

// DescribeTopics tells the restored tasks about the restored topics. Call it before Write.
func (s *State) DescribeTopics(m *archive.Manifest, now *catalog.Snapshot) {
	facts := stored.Restore{Cluster: m.Header.ClusterID, Topics: map[string]stored.RestoredTopic{}}
	room := restoredTopicsBytesMax
	for _, saved := range m.Topics {
		topic := now.Topic(saved.Name)
		if topic == nil || strings.HasPrefix(saved.Name, "__") {
			continue
		}
		described := stored.RestoredTopic{ID: topic.ID[:], Was: saved.ID}
		for _, r := range saved.Partitions {
			described.Ends = append(described.Ends, r.End)
		}
		if room -= len(saved.Name) + len(stored.Marshal(described)); room >= 0 {
			facts.Topics[saved.Name] = described
		}
	}
	data := stored.Marshal(facts)
	for i, c := range s.changes {
		if path.Dir(c.Path) == stored.Restored {
			s.changes[i].Data = data
		}
	}
}

// connectorNames returns the names of the connectors in a tree.
func connectorNames(t *znode.Tree) (names []string) {
	for p := range Children(t, stored.Definitions) {
		names = append(names, strings.TrimPrefix(p, stored.Definitions+"/"))
	}
	return names
}
