package connect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble/znode"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connect/task"
)

// nodeKey is added to an offset's partition if the connector has a task on every node.
const nodeKey = "node"

// Offsets returns the stored positions of a connector's tasks.
func (r *Runtime) Offsets(ctx context.Context, name string) ([]task.Offset, error) {
	_, c, err := r.readConnector(ctx, name)
	if err != nil {
		return nil, err
	}
	all := []task.Offset{}
	if c.typ == nil || c.typ.Offsets == nil {
		return all, nil
	}
	slots, err := r.readSlots(c)
	if err != nil {
		return nil, err
	}
	config := r.looseConfig(c)
	for _, slot := range slices.Sorted(maps.Keys(slots)) {
		offsets, err := c.typ.Offsets(config, &state{values: slots[slot]})
		if err != nil {
			return nil, errors.New(describe(err, config))
		}
		for _, o := range offsets {
			var fields map[string]json.RawMessage
			if slot != 0 && json.Unmarshal(o.Partition, &fields) == nil && fields != nil {
				fields[nodeKey] = stored.Marshal(slot)
				o.Partition = stored.Marshal(fields)
			}
			all = append(all, o)
		}
	}
	return all, nil
}

// looseConfig returns a connector's configuration on any node. The secrets of another node's
// cairn.toml are masks, which may be invalid.
func (r *Runtime) looseConfig(c *connector) settings.Config {
	values, ok := r.settingsOf(c)
	if !ok {
		values = c.values()
	}
	config, _ := c.typ.Parse(values, true)
	return config
}

func (r *Runtime) readSlots(c *connector) (map[int32]map[string][]byte, error) {
	slots := map[int32]map[string][]byte{}
	err := r.store.View(func(t *znode.Tree) {
		for _, name := range childrenOf(t, stored.StatePath(c.id)) {
			if slot, err := strconv.ParseInt(name, 10, 32); err == nil {
				slots[int32(slot)] = readValues(t, stored.SlotPath(c.id, int32(slot)))
			}
		}
	})
	if err != nil {
		return nil, errNoQuorum
	}
	return slots, nil
}

// AlterOffsets changes positions of a stopped connector.
func (r *Runtime) AlterOffsets(ctx context.Context, name string, offsets []task.Offset) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	c, err := r.readStopped(ctx, name)
	if err != nil {
		return err
	}
	if c.typ == nil || c.typ.AlterOffsets == nil {
		return fmt.Errorf("changing offsets is %w (%s)", ErrUnsupported, c.Type)
	}
	slots, err := r.readSlots(c)
	if err != nil {
		return err
	}
	bySlot, err := groupOffsets(c, offsets, slices.Collect(maps.Keys(slots)))
	if err != nil {
		return err
	}
	config := r.looseConfig(c)
	for _, slot := range slices.Sorted(maps.Keys(bySlot)) {
		s, err := r.acquireStopped(ctx, c, slot)
		if err != nil {
			return err
		}
		err = r.call(ctx, name, config, s, &task.Meters{}, func(ctx context.Context, env *task.Env) error {
			return c.typ.AlterOffsets(ctx, env, bySlot[slot])
		})
		if settings.SettingErrors(err) != nil {
			return err
		} else if err != nil {
			return fmt.Errorf("%w: %s", ErrUnavailable, describe(err, config))
		}
	}
	return r.rewindHold(ctx, c)
}

// groupOffsets sorts offsets by the slot that they are for, and removes nodeKey.
func groupOffsets(c *connector, offsets []task.Offset, slots []int32) (map[int32][]task.Offset, error) {
	bySlot := map[int32][]task.Offset{}
	for _, o := range offsets {
		var slot int32
		if string(o.Offset) == "null" {
			o.Offset = nil
		}
		if !c.single() {
			var fields map[string]json.RawMessage
			if json.Unmarshal(o.Partition, &fields) != nil {
				return nil, settings.Invalid("partition", "it must be a JSON object")
			}
			if fields[nodeKey] == nil && len(slots) == 1 {
				slot = slots[0]
			} else if json.Unmarshal(fields[nodeKey], &slot) != nil || !slices.Contains(slots, slot) {
				return nil, settings.Invalid("partition", "its field %q must be the ID of a node on which the connector has run", nodeKey)
			}
			delete(fields, nodeKey)
			o.Partition = stored.Marshal(fields)
		}
		bySlot[slot] = append(bySlot[slot], o)
	}
	return bySlot, nil
}

// ResetOffsets deletes the state of a stopped connector, so that it starts like a new one.
func (r *Runtime) ResetOffsets(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, metastore.RequestTimeout)
	defer cancel()
	c, err := r.readStopped(ctx, name)
	if err != nil {
		return err
	}
	if c.keepsTopics() {
		return fmt.Errorf("resetting offsets is %w (%s): delete the connector and create it again", ErrUnsupported, c.Type)
	}
	slots, err := r.readSlots(c)
	if err != nil {
		return err
	}
	for slot := range slots {
		s, err := r.acquireStopped(ctx, c, slot)
		if err != nil {
			return err
		}
		for keys := range slices.Chunk(s.Keys(), purgeBatch) {
			change := task.Change{Put: map[string][]byte{}}
			for _, key := range keys {
				change.Put[key] = nil
			}
			if err := s.Commit(ctx, change); err != nil {
				return unavailable(err)
			}
		}
	}
	return r.rewindHold(ctx, c)
}

func (r *Runtime) readStopped(ctx context.Context, name string) (*connector, error) {
	s, err := r.readLatest(ctx)
	if err != nil {
		return nil, err
	}
	c, err := s.find(name)
	if err == nil && State(c.Target) != Stopped {
		err = fmt.Errorf("%w: stop %s before changing its offsets", ErrNotStopped, name)
	} else if err == nil && c.adopting {
		err = fmt.Errorf("%w: the positions of %s are being restored", ErrUnavailable, name)
	}
	return c, err
}

// acquireStopped acquires a state for a change by an operator. That fences a task that is still
// stopping, whose last commit may come in between.
func (r *Runtime) acquireStopped(ctx context.Context, c *connector, slot int32) (*state, error) {
	for tries := 0; ; tries++ {
		s, err := acquire(ctx, r.store, stored.SlotPath(c.id, slot), c.check())
		if !errors.Is(err, task.ErrFenced) {
			return s, unavailable(err)
		}
		if tries == conflictsMax {
			return nil, fmt.Errorf("%w: the connector has changed meanwhile", ErrUnavailable)
		}
	}
}
