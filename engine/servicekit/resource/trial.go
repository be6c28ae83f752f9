package resource

import (
	"context"
	"maps"
	"slices"
)

// Trial belongs to a kind whose resources are only settings, so that an order can try a change and
// undo it. Reveal is required.
type Trial struct {
	// Reveal returns a result of Kind.Read with its secrets.
	Reveal func(name string, have Values) (Values, error)
	// Test tries the values on a new connection. Hidden stands for a stored secret.
	Test func(ctx context.Context, name string, values Values) error
	// Problems has an entry for each resource that is meant to run.
	Problems func(context.Context) (map[string][]Problem, error)
}

// Problem is a sign that a resource does not work.
type Problem struct {
	Code, Text string
	// Past means that it describes an event, after which the resource may work again.
	Past bool
}

// ComesLast reports whether a change must wait for the end of a trial, because a revert would leave
// its harm. An ACL is removed during the trial, which would otherwise miss the clients that need it.
func (c *Change) ComesLast() bool { return c.Loss != "" || (c.Want == nil && c.Kind.Grantee == nil) }

// HoldLosses takes the changes that come last out of the plan. Their resources keep their entries in
// the Record.
func (p *Plan) HoldLosses() {
	p.drop(func(c *Change) bool {
		if c.ComesLast() {
			p.held = append(p.held, c.Resource)
		}
		return c.ComesLast()
	})
}

// Spare leaves a resource alone if the file no longer lists it.
func (p *Plan) Spare(id string) {
	p.drop(func(c *Change) bool { return c.Resource == id && c.Table == NoTable })
}

// HoldUnlisted makes the plan that of a part of a file: all other resources keep their values and
// their entries in the Record, and the file gains no resource.
func (p *Plan) HoldUnlisted(owned Record) {
	p.drop(func(c *Change) bool { return c.Table == NoTable })
	for id := range owned {
		if !p.Listed[id] {
			p.held = append(p.held, id)
		}
	}
	for id := range p.Listed {
		p.Listed[id] = owned[id] != ""
	}
}

// Undo is like HoldUnlisted for tables that undo the last file's changes. Their losses need no
// permission, and the file owns the restored resources again, so that a later file can remove them.
func (p *Plan) Undo(owned Record) {
	listed := maps.Clone(p.Listed)
	p.HoldUnlisted(owned)
	p.Listed = listed
	for _, c := range p.Changes {
		c.Loss = ""
	}
}

func (p *Plan) drop(which func(*Change) bool) {
	p.Changes = slices.DeleteFunc(p.Changes, func(c *Change) bool {
		dropped := which(c)
		if dropped {
			p.After.Apply(&Change{Kind: c.Kind, Name: c.Name, Want: c.Have})
		}
		return dropped
	})
}
