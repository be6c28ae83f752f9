package auth

import (
	"context"
	"slices"
	"sync"
)

// Memory is an in-memory Tree for tests.
type Memory struct {
	mu      sync.Mutex // protects the fields below
	entries map[string]Entry
	last    int64
}

// Get implements Tree.
func (m *Memory) Get(key string) (Entry, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := m.entries[key]
	return e, ok
}

// Keys implements Tree.
func (m *Memory) Keys() (keys []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k := range m.entries {
		if k != "" {
			keys = append(keys, k)
		}
	}
	return keys
}

// AnyExcept implements Tree.
func (m *Memory) AnyExcept(key string) bool {
	return slices.ContainsFunc(m.Keys(), func(k string) bool { return k != key })
}

// Put implements Tree.
func (m *Memory) Put(_ context.Context, key string, data []byte, was *Entry) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, ok := m.entries[key]
	if ok != (was != nil) || ok && (now.Version != was.Version || now.Created != was.Created) {
		return ErrAgain
	}
	if m.entries == nil {
		m.entries = map[string]Entry{}
	}
	if data == nil {
		delete(m.entries, key)
		return nil
	}
	if m.last++; !ok {
		now = Entry{Version: -1, Created: m.last}
	}
	m.entries[key] = Entry{Data: data, Version: now.Version + 1, Created: now.Created}
	return nil
}
