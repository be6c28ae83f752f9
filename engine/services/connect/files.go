package connect

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// A node publishes each connector of its cairn.toml in the tree, so that every node can show it and
// its tasks have a state. The secrets stay in the file. The rules are:
//
//   - A connector that a request has created keeps its name, and the file's one does not run.
//   - The table that has changed last is the one that is shown, and that a single task runs with.
//   - When the last table is removed, the connector is deleted if it has no position to lose.
//     Otherwise it stays, without a task, because the node may have been started without its file.

// CheckFiles validates the connectors of cairn.toml.
func CheckFiles(types []*task.Type, files map[string]map[string]string) error {
	if len(files) > limits.ConnectorsMax {
		return errTooMany()
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := stored.CheckName(name); err != nil {
			errs = append(errs, err)
			continue
		}
		_, _, err := resolve(types, name, files[name], nil, true)
		for _, e := range settings.SettingErrors(err) {
			errs = append(errs, fmt.Errorf("[connector.%s] %w", name, e))
		}
	}
	return errors.Join(errs...)
}

// fileSettings returns the complete settings of a connector of this node's cairn.toml.
func (r *Runtime) fileSettings(name string) (map[string]string, bool) {
	values := maps.Clone(r.cfg.Files[name])
	if values == nil {
		return nil, false
	}
	values[task.NameSetting] = name
	return values, true
}

func digest(values map[string]string) string {
	sum := sha256.Sum256(stored.Marshal(values))
	return hex.EncodeToString(sum[:16])
}

// publishFiles makes the tree agree with this node's cairn.toml.
func (r *Runtime) publishFiles(ctx context.Context, s *snapshot) error {
	var errs []error
	unpublished := map[string]string{}
	count := len(s.connectors)
	for _, name := range slices.Sorted(maps.Keys(r.cfg.Files)) {
		c := s.connectors[name]
		if c == nil {
			count++
		}
		ops, refusal := r.publishOps(name, c, count)
		if refusal != nil {
			unpublished[name] = refusal.Error()
		} else if ops != nil {
			errs = append(errs, r.store.Write(ctx, ops...))
		}
	}
	for _, c := range s.byName() {
		if ops := r.withdrawOps(c); ops != nil {
			errs = append(errs, r.store.Write(ctx, ops...))
		}
	}
	r.mu.Lock()
	known := r.unpublished
	r.unpublished = unpublished
	r.mu.Unlock()
	for name, why := range unpublished {
		if known[name] != why {
			r.deps.Log.Error("a connector of cairn.toml cannot run", "connector", name, "error", why)
		}
	}
	return errors.Join(errs...)
}

// publishOps returns the operations that publish a table, or nil if it is published. c is the stored
// connector of that name, or nil. count is the number of connectors, including this one.
func (r *Runtime) publishOps(name string, c *connector, count int) ([]jute.Op, error) {
	self := r.cfg.NodeID
	values, _ := r.fileSettings(name)
	typ, err := typeIn(r.types(), values)
	if err != nil {
		return nil, err
	}
	own := digest(values)
	d := stored.Definition{Type: typ.Name, Target: string(Running), Digest: own, Files: map[int32]string{}}
	switch {
	case c == nil && count > limits.ConnectorsMax:
		return nil, errTooMany()
	case c == nil:
	case c.Digest == "":
		return nil, fmt.Errorf("a connector of this name was created by a request: rename the table, or run `cairn connect delete %s`", name)
	case c.Type != typ.Name && (len(c.Files) > 1 || len(c.Files) == 1 && c.Files[self] == ""):
		return nil, fmt.Errorf("another node's cairn.toml has a connector of this name with the type %s: rename one of them", c.Type)
	case c.Type != typ.Name:
		return c.deleteOps(), nil // the next round creates it
	case c.Files[self] == own && slices.Contains(slices.Collect(maps.Values(c.Files)), c.Digest):
		return nil, nil
	default:
		d.Target = c.Target
		maps.Copy(d.Files, c.Files)
	}
	d.Files[self] = own
	d.Settings, _ = splitSecrets(typ.AllSettings(), values)
	return r.saveOps(name, c, d, nil), nil
}

// withdrawOps returns the operations that remove this node from a connector that its cairn.toml no
// longer has, and that remove nodes which have left the cluster. It returns nil if there are none.
func (r *Runtime) withdrawOps(c *connector) []jute.Op {
	d := c.Definition
	d.Files = maps.Clone(c.Files)
	maps.DeleteFunc(d.Files, func(node int32, _ string) bool {
		if node == r.cfg.NodeID {
			return r.cfg.Files[c.name] == nil
		}
		return r.deps.DialPeer == nil || r.store.Removed(node)
	})
	switch {
	case len(d.Files) == len(c.Files):
		return nil
	case len(d.Files) == 0 && r.cfg.Files[c.name] == nil && !c.Held && !r.hasState(c):
		return c.deleteOps()
	}
	return []jute.Op{setOp(c.path(), stored.Marshal(d), c.version)}
}

// hasState reports whether a task of the connector may have stored a key.
func (r *Runtime) hasState(c *connector) (found bool) {
	root := stored.StatePath(c.id)
	err := r.store.View(func(t *znode.Tree) {
		t.Walk(root, func(p string, _ []byte, stat jute.Stat) bool {
			found = found || p != root && stat.NumChildren > 0
			return !found
		})
	})
	return found || err != nil
}
