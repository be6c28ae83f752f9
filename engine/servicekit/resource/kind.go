// Package resource defines what a site file can describe, and plans the changes that make a cluster
// match one. Each kind of resource is a [Kind], which a service returns in service.Service.Kinds.
//
// The planner knows no particular kind. The package does no I/O and starts no goroutine.
package resource

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	v1 "cairn/engine/api"
)

const (
	// Hidden stands for a stored secret.
	Hidden = v1.HiddenSecret
	// FileKey has the SHA-256 of a resource's file, if its kind has Download.
	FileKey = "sha256"
	// TwoSteps is the advice for a change that would succeed only after a later one.
	TwoSteps = "a later change in this file resolves that, so apply the file without this change first"
	// absentKey asks for the deletion of a resource of any kind.
	absentKey = "absent"
)

// Values are a resource's settings, none of them empty. Nil means that the resource does not exist.
type Values = map[string]string

// State holds resources by kind and name.
type State map[string]map[string]Values

// Clone returns a copy that shares only the Values.
func (s State) Clone(kinds []*Kind) State {
	clone := State{}
	for _, k := range kinds {
		clone[k.Name] = map[string]Values{}
		maps.Copy(clone[k.Name], s[k.Name])
	}
	return clone
}

// Apply makes a change in a result of Clone.
func (s State) Apply(c *Change) {
	if s[c.Kind.Name][c.Name] = c.Want; c.Want == nil {
		delete(s[c.Kind.Name], c.Name)
	}
}

// Stage orders the kinds. Resources are created in this order, and removed in reverse.
type Stage int

// The stages.
const (
	Reporting Stage = iota // first, so that the owner learns of a later failure
	Topics                 // early, or a new user's client might create them with defaults
	Rights                 // before the users whom they restrict
	Users                  // before what they own
	Content                // what tasks load, such as models
	Tasks
)

// Kind adapts one kind of resource. Name, Read and Resolve are required, and so are Put and Delete, or
// else Batch. A function must not modify its arguments, unless its comment allows that.
type Kind struct {
	// Name is the first part of the table's header, [KIND.NAME].
	Name  string
	Stage Stage
	// Single means that the header is [KIND], and that the only resource has the name "".
	Single bool
	// Expand means that the header is [[KIND]]. It returns the resources of one table, by name.
	Expand func(Values) (map[string]Values, error)

	// Read returns the existing resources as a file would describe them, with Hidden for each secret.
	Read func(context.Context) (map[string]Values, error)
	// Omitted describes what Read leaves out although a user has set it up, for a note in the export.
	Omitted func(context.Context) ([]string, error)
	// Resolve validates want, and modifies it: a value that means the same as in have becomes have's. So
	// an unchanged secret becomes Hidden. A mistake should be the result of Invalid.
	Resolve func(name string, have, want Values) error
	// Relate continues Resolve for a resource whose meaning depends on other tables of the file.
	Relate func(name string, have, want Values, file []v1.SiteTable) error
	// Evolving lists the keys that clients may change without departing from the file.
	Evolving []string
	// Automatic has the values that cairn gives to unset keys by itself. They are no drift, and a file
	// that omits their keys keeps them.
	Automatic Values
	// Secret reports whether a key's value must not be shown.
	Secret func(values Values, key string) bool
	// Loss says what an update or a deletion destroys, or which protection it removes, or returns
	// "".
	Loss func(have, want Values) string
	// NamedLoss replaces Loss if the result depends on more of the stored resource than its values.
	NamedLoss func(name string, have, want Values) string
	// Identity lists the keys that tell one site from another. Another value of one is a loss,
	// because the file or its variables probably belong to another site.
	Identity []string
	// Leave returns what becomes of a resource that has left the file. Without it, that is deleted.
	Leave func(have Values) Values
	// First selects the resources that are put before the others of the kind, and removed after them.
	First func(Values) bool

	// Check refuses a change that would fail, with the result of Invalid. It must write nothing.
	Check func(context.Context, *Run, *Change) error
	// Put creates or updates a resource. After an interruption, Read must show what is left to do.
	Put    func(context.Context, *Run, *Change) error
	Delete func(context.Context, *Run, *Change) error
	// Batch is for kinds of which a file may have thousands, and whose changes can share a commit.
	Batch *Batch
	// Download writes the file that belongs to a resource.
	Download func(ctx context.Context, name string, w io.Writer) error
	// Grantee is set for ACLs. It returns the user to whom one applies, or "*".
	Grantee func(Values) string
	// Trial is nil unless putting the old values undoes a change without a loss.
	Trial *Trial
}

// Run is what the changes of one request share.
type Run struct {
	// Kafka has full access.
	Kafka *kgo.Client
	// After is the cluster once all changes are made. During a Check, Before is the cluster just before
	// that change. Removals come last, so it still has the resources that the file removes.
	After, Before State
	// Files has the parts of each attached file, by its SHA-256.
	Files map[string][][]byte

	topics *plannedFaults // see CheckTopic
}

// CheckCount refuses a creation if the cluster will have the most resources of that kind by then.
func (r *Run) CheckCount(c *Change, most int, plural string) error {
	switch after := len(r.After[c.Kind.Name]); {
	case c.Have != nil || len(r.Before[c.Kind.Name]) < most:
		return nil
	case after > most:
		return Invalid("", "the cluster would have %d %s, and the limit is %d", after, plural, most)
	}
	return Invalid("", "the cluster would exceed its limit of %d %s; %s", most, plural, TwoSteps)
}

// ID returns the name by which users refer to a resource, such as topic/orders.
func (k *Kind) ID(name string) string {
	if k.Single {
		return k.Name
	}
	return k.Name + "/" + name
}

func (k *Kind) header() string {
	switch {
	case k.Single:
		return "[" + k.Name + "]"
	case k.Expand != nil:
		return "[[" + k.Name + "]]"
	}
	return "[" + k.Name + ".NAME]"
}

// Keep is the Kind.Leave of a resource that stays as it is.
func Keep(have Values) Values { return have }

// Fault is a mistake in a table. Key is empty if it concerns the whole table.
type Fault struct{ Key, Message string }

func (f *Fault) Error() string { return strings.TrimPrefix(f.Key+": "+f.Message, ": ") }

// Invalid returns a *Fault.
func Invalid(key, format string, args ...any) error {
	return &Fault{key, fmt.Sprintf(format, args...)}
}

// OnlyKeys refuses any key other than the given ones.
func OnlyKeys(values Values, keys ...string) error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(keys, key) {
			return Invalid(key, "unknown key; the keys are %s", strings.Join(keys, ", "))
		}
	}
	return nil
}

// Choose checks that a key has one of the lower-case choices, in any case, and normalizes it. The first
// choice is the default, which it removes.
func Choose(values Values, key string, choices ...string) error {
	switch value := strings.ToLower(strings.TrimSpace(values[key])); {
	case value == "" || value == choices[0]:
		delete(values, key)
	case slices.Contains(choices, value):
		values[key] = value
	default:
		return Invalid(key, "%.100q is not one of %s", values[key], strings.Join(choices, ", "))
	}
	return nil
}

// Compact removes the empty values, and returns its argument.
func Compact(values Values) Values {
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values
}

// Keys returns the keys that either has, in order.
func Keys(a, b Values) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// LossOf returns the result of NamedLoss or Loss, or "" if the kind has neither.
func (k *Kind) LossOf(name string, have, want Values) string {
	switch {
	case k.NamedLoss != nil:
		return k.NamedLoss(name, have, want)
	case k.Loss != nil:
		return k.Loss(have, want)
	}
	return ""
}

// Losses collects the parts of a result of Kind.Loss.
type Losses []string

// Add adds a loss if it happens.
func (l *Losses) Add(happens bool, text string) {
	if happens && text != "" {
		*l = append(*l, text)
	}
}

func (l Losses) String() string { return strings.Join(l, "; ") }

// DenyLoss is the Kind.Loss of ACLs.
func DenyLoss(have, want Values) string {
	if want == nil && have["permission"] == "deny" {
		return "allows what this ACL denies"
	}
	return ""
}

// OnDeletion returns the Kind.Loss of a resource whose updates lose nothing.
func OnDeletion(loss string) func(have, want Values) string {
	return func(_, want Values) string {
		if want == nil {
			return loss
		}
		return ""
	}
}
