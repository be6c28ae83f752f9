// Package ordered provides an immutable sorted map with string keys. Each change returns a new
// version that shares its unchanged parts with the old one. Snapshots of the cluster's metadata are
// built from such maps, so an update does not copy the whole snapshot.
//
// The package is pure and starts no goroutine.
package ordered

import (
	"hash/maphash"
	"iter"
)

// Map is one version of an immutable sorted map. The zero Map is empty.
//
// It is a treap whose priorities are hashes of the keys, so its shape depends only on its keys. Put
// and Without copy only the tree nodes on the path to the key. By contrast, a sorted slice would
// have to be copied in full on every change, and a Go map has no order.
type Map[V any] struct {
	root *node[V]
	len  int
}

type node[V any] struct {
	key         string
	priority    uint64
	value       V
	left, right *node[V]
}

// prioritySeed seeds the hash for the treap's priorities. It may differ between processes, because
// neither a map's order nor its content depends on it.
var prioritySeed = maphash.MakeSeed()

// Len is the number of entries.
func (m Map[V]) Len() int { return m.len }

// Same reports whether two maps share their whole tree, which means that one is an unmodified copy
// of the other. It does not compare their entries.
func (m Map[V]) Same(o Map[V]) bool { return m.root == o.root }

// Get returns the value for key.
func (m Map[V]) Get(key string) (v V, ok bool) {
	for n := m.root; n != nil; {
		switch {
		case key < n.key:
			n = n.left
		case key > n.key:
			n = n.right
		default:
			return n.value, true
		}
	}
	return v, false
}

// AtMost returns the entry with the greatest key that is less than or equal to key.
func (m Map[V]) AtMost(key string) (k string, v V, ok bool) {
	for n := m.root; n != nil; {
		if key < n.key {
			n = n.left
			continue
		}
		k, v, ok = n.key, n.value, true
		if key == n.key {
			break
		}
		n = n.right
	}
	return k, v, ok
}

// Put returns a map in which key is set to value.
func (m Map[V]) Put(key string, value V) Map[V] {
	if _, ok := m.Get(key); !ok {
		m.len++
	}
	less, _, more := split(m.root, key)
	n := &node[V]{key: key, priority: maphash.String(prioritySeed, key), value: value}
	m.root = merge(merge(less, n), more)
	return m
}

// Without returns a map in which key is removed.
func (m Map[V]) Without(key string) Map[V] {
	less, found, more := split(m.root, key)
	if found == nil {
		return m
	}
	return Map[V]{root: merge(less, more), len: m.len - 1}
}

// All yields the entries in key order, starting at the first key that is greater than or equal to
// the given key.
func (m Map[V]) All(from string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) { walk(m.root, from, yield) }
}

func walk[V any](n *node[V], from string, yield func(string, V) bool) bool {
	if n == nil {
		return true
	}
	if n.key < from {
		return walk(n.right, from, yield)
	}
	return walk(n.left, from, yield) && yield(n.key, n.value) && walk(n.right, from, yield)
}

// split divides the tree n at the given key. It returns the tree of all smaller keys, the node with
// that key (or nil), and the tree of all greater keys.
func split[V any](n *node[V], key string) (less, found, more *node[V]) {
	switch {
	case n == nil:
		return nil, nil, nil
	case key < n.key:
		l, f, r := split(n.left, key)
		if l == nil && f == nil {
			return nil, nil, n // the subtree is unchanged, so keep sharing it
		}
		c := *n
		c.left = r
		return l, f, &c
	case key > n.key:
		l, f, r := split(n.right, key)
		if r == nil && f == nil {
			return n, nil, nil
		}
		c := *n
		c.right = l
		return &c, f, r
	}
	return n.left, n, n.right
}

func merge[V any](a, b *node[V]) *node[V] {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	case a.priority > b.priority || (a.priority == b.priority && a.key < b.key):
		c := *a
		c.right = merge(a.right, b)
		return &c
	}
	c := *b
	c.left = merge(a, b.left)
	return &c
}

// Diff calls f, in key order, for every key that was added, removed or set between versions a and b
// of a map. It may also call f for some unchanged keys, namely those above a changed key in the
// treap. The cost is the number of changes times the depth of the treap.
func Diff[V any](a, b Map[V], f func(key string, before, after *V)) { diff(a.root, b.root, f) }

func diff[V any](a, b *node[V], f func(key string, before, after *V)) {
	switch {
	case a == b:
		return
	case b == nil:
		diff(a.left, nil, f)
		f(a.key, &a.value, nil)
		diff(a.right, nil, f)
		return
	}
	less, same, more := split(a, b.key)
	diff(less, b.left, f)
	if same == nil {
		f(b.key, nil, &b.value)
	} else {
		f(b.key, &same.value, &b.value)
	}
	diff(more, b.right, f)
}
