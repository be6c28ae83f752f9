package task

import (
	"bytes"
	"errors"
	"fmt"

	"cairn/engine/base/limits"
)

// Effective returns the part of Put that alters the given state. The error wraps ErrStateTooLarge if
// the change or the resulting state would exceed a limit. Implementations of State use it.
func (c Change) Effective(state map[string][]byte) (map[string][]byte, error) {
	put := map[string][]byte{}
	keys, total, changed := len(state), 0, 0
	for key, value := range state {
		total += len(key) + len(value)
	}
	for key, value := range c.Put {
		old, exists := state[key]
		switch {
		case key == "":
			return nil, errors.New("a key of a task's state is empty")
		case len(key) > limits.TaskStateKeyBytesMax:
			return nil, fmt.Errorf("%w: a key has %d bytes, and the limit is %d", ErrStateTooLarge, len(key), limits.TaskStateKeyBytesMax)
		case exists == (value != nil) && bytes.Equal(old, value):
			continue
		case exists:
			keys, total = keys-1, total-len(key)-len(old)
		}
		if value != nil {
			keys, total = keys+1, total+len(key)+len(value)
		}
		put[key], changed = value, changed+len(key)+len(value)
	}
	switch {
	case changed > limits.TaskChangeBytesMax:
		return nil, fmt.Errorf("%w: a change has %d bytes, and the limit is %d", ErrStateTooLarge, changed, limits.TaskChangeBytesMax)
	case keys > limits.TaskStateKeysMax:
		return nil, fmt.Errorf("%w: it would have %d keys, and the limit is %d", ErrStateTooLarge, keys, limits.TaskStateKeysMax)
	case total > limits.TaskStateBytesMax:
		return nil, fmt.Errorf("%w: it would have %d bytes, and the limit is %d", ErrStateTooLarge, total, limits.TaskStateBytesMax)
	}
	return put, nil
}
