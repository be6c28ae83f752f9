package mqtttopic

import (
	"slices"
	"strings"
)

// Filters is a trie of filters, each with a list of values. The zero value is empty.
type Filters[V comparable] struct{ root node[V] }

// node is one level. Most nodes have at most one child, and so need no map.
type node[V comparable] struct {
	level    string
	only     *node[V] // nil unless children is
	children map[string]*node[V]
	values   []V
}

// Add adds a value to a filter.
func (f *Filters[V]) Add(filter string, v V) {
	n := &f.root
	for level := range strings.SplitSeq(filter, "/") {
		child := n.child(level)
		if child == nil {
			child = &node[V]{level: strings.Clone(level)} // the node may outlive this filter
			n.adopt(child)
		}
		n = child
	}
	n.values = append(n.values, v)
}

// Remove removes a value from a filter.
func (f *Filters[V]) Remove(filter string, v V) { f.root.remove(filter, v) }

// AppendMatches appends the values of all filters that match a name.
func (f *Filters[V]) AppendMatches(dst []V, name string) []V {
	return f.root.match(dst, name, !strings.HasPrefix(name, "$"))
}

func (n *node[V]) child(level string) *node[V] {
	if n.only != nil && n.only.level == level {
		return n.only
	}
	return n.children[level]
}

func (n *node[V]) adopt(child *node[V]) {
	switch {
	case n.children != nil:
		n.children[child.level] = child
	case n.only == nil:
		n.only = child
	default:
		n.children, n.only = map[string]*node[V]{n.only.level: n.only, child.level: child}, nil
	}
}

func (n *node[V]) remove(filter string, v V) {
	level, rest, more := strings.Cut(filter, "/")
	child := n.child(level)
	if child == nil {
		return
	}
	if more {
		child.remove(rest, v)
	} else if i := slices.Index(child.values, v); i == 0 { // the usual case of an eviction
		clear(child.values[:1])
		child.values = child.values[1:]
	} else if i > 0 {
		child.values = slices.Delete(child.values, i, i+1)
	}
	if len(child.values) == 0 && child.only == nil && child.children == nil {
		delete(n.children, level)
		if len(n.children) == 0 {
			n.only, n.children = nil, nil
		}
	}
}

func (n *node[V]) match(dst []V, name string, wildcards bool) []V {
	level, rest, more := strings.Cut(name, "/")
	next := [2]*node[V]{n.child(level)}
	if wildcards {
		dst, next[1] = n.appendAll(dst), n.child("+")
	}
	for _, child := range next {
		switch {
		case child == nil:
		case more:
			dst = child.match(dst, rest, true)
		default:
			dst = child.appendAll(append(dst, child.values...))
		}
	}
	return dst
}

// appendAll appends the values of the child #.
func (n *node[V]) appendAll(dst []V) []V {
	if all := n.child("#"); all != nil {
		return append(dst, all.values...)
	}
	return dst
}
