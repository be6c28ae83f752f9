package resource

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "cairn/engine/api"
)

const (
	// ResourcesMax and idBytesMax limit the resources of a file, and their IDs together.
	ResourcesMax = 10_000
	idBytesMax   = 1 << 20
	faultsMax    = 200
	// NoTable is the index of the table of a resource that has left the file.
	NoTable = -1
	// SiteKind is the kind of the site's name.
	SiteKind = "site"
)

// Change is the change of one resource.
type Change struct {
	v1.SiteChange
	Kind  *Kind
	Name  string
	Table int
	// Have is nil for a creation, and Want for a deletion. Want has every secret that the file gives,
	// changed or not, and Hidden for the others.
	Have, Want Values
	// onlyIdentity means that the only loss is that of Kind.Identity.
	onlyIdentity bool
}

// Changed reports whether a key's value changes.
func (c *Change) Changed(key string) bool {
	return slices.ContainsFunc(c.Fields, func(f v1.SiteField) bool { return f.Key == key })
}

// Writes reports whether the resource itself changes, and not only its ownership.
func (c *Change) Writes() bool { return c.Have == nil || c.Want == nil || len(c.Fields) > 0 }

// Plan makes a cluster match a file. It must not be applied if it has faults.
type Plan struct {
	Changes []*Change
	Faults  []v1.SiteFault
	After   State
	// Listed has the IDs in the file: true for those that must exist, false for those that must not.
	Listed    map[string]bool
	Unmanaged []string

	file    []v1.SiteTable
	idBytes int
	held    []string // the IDs whose entries in the Record stay
}

// NewPlan compares a file with a cluster. The kinds must be ordered by stage.
func NewPlan(kinds []*Kind, tables []v1.SiteTable, have State, owned Record) *Plan {
	p := &Plan{After: have.Clone(kinds), Listed: map[string]bool{}, file: tables}
	for i, t := range tables {
		if err := p.addTable(kinds, i, t, have[t.Kind]); err != nil {
			p.Refuse(i, strings.TrimSuffix(t.Kind+"/"+t.Name, "/"), err)
		}
		if len(p.Listed) > ResourcesMax || p.idBytes > idBytesMax {
			p.Refuse(i, t.Kind, fmt.Errorf("a site file can have %d resources, whose names have %d bytes in all", ResourcesMax, idBytesMax))
			break
		}
	}
	for _, k := range kinds {
		p.addUnlisted(k, have[k.Name], owned)
	}
	slices.SortFunc(p.Changes, func(a, b *Change) int {
		return cmp.Or(cmp.Compare(a.rank(kinds), b.rank(kinds)), cmp.Compare(a.Resource, b.Resource))
	})
	return p
}

// Refuse adds a fault for the error, or for each that it joins.
func (p *Plan) Refuse(table int, id string, err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, inner := range joined.Unwrap() {
			p.Refuse(table, id, inner)
		}
		return
	}
	fault := v1.SiteFault{Table: int32(table), Message: fmt.Sprintf("%.300s: %.1000s", id, err.Error())}
	if f, ok := errors.AsType[*Fault](err); ok {
		fault.Key = f.Key
	}
	if len(p.Faults) < faultsMax {
		p.Faults = append(p.Faults, fault)
	}
}

// Find returns the kind with a name.
func Find(kinds []*Kind, name string) (*Kind, error) {
	var headers []string
	for _, k := range kinds {
		if k.Name == name {
			return k, nil
		}
		headers = append(headers, k.header())
	}
	return nil, fmt.Errorf("unknown table; this node knows %s", strings.Join(headers, ", "))
}

func (p *Plan) addTable(kinds []*Kind, index int, t v1.SiteTable, have map[string]Values) error {
	k, err := Find(kinds, t.Kind)
	if err != nil {
		return err
	}
	if list := k.Expand != nil; t.List != list || (t.Name == "") != (list || k.Single) {
		return fmt.Errorf("write this table as %s", k.header())
	}
	values := Values{}
	maps.Copy(values, t.Values)
	if err := Choose(Compact(values), absentKey, "false", "true"); err != nil {
		return err
	}
	present := values[absentKey] == ""
	delete(values, absentKey)
	resources := map[string]Values{t.Name: values}
	if k.Expand != nil {
		if resources, err = k.Expand(values); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		id, c := k.ID(name), &Change{Kind: k, Name: name, Table: index, Have: have[name]}
		if _, twice := p.Listed[id]; twice {
			return fmt.Errorf("an earlier table also describes %s", id)
		}
		p.Listed[id], p.idBytes = present, p.idBytes+len(id)
		if present {
			if err := c.resolve(resources[name], p.file); err != nil {
				return err
			}
		}
		if (c.Have != nil || present) && c.Writes() {
			p.add(c)
		}
	}
	return nil
}

func (p *Plan) addUnlisted(k *Kind, have map[string]Values, owned Record) {
	for _, name := range slices.Sorted(maps.Keys(have)) {
		id := k.ID(name)
		if _, listed := p.Listed[id]; listed {
			continue
		}
		if _, ours := owned[id]; !ours {
			p.Unmanaged = append(p.Unmanaged, id)
			continue
		}
		c := &Change{Kind: k, Name: name, Table: NoTable, Have: have[name]}
		if k.Leave != nil {
			c.Want = k.Leave(c.Have)
			c.compare()
		}
		p.add(c)
	}
}

func (p *Plan) add(c *Change) {
	c.Resource = c.Kind.ID(c.Name)
	p.After.Apply(c)
	switch {
	case c.Want == nil:
		c.Action = "delete"
	case c.Have == nil:
		c.Action = "create"
	case c.Table == NoTable:
		c.Action = "release"
	default:
		c.Action = "update"
	}
	if c.Have != nil && c.Writes() {
		c.findLoss()
	}
	p.Changes = append(p.Changes, c)
}

func (c *Change) findLoss() {
	var losses Losses
	losses.Add(true, c.Kind.LossOf(c.Name, c.Have, c.Want))
	c.onlyIdentity = len(losses) == 0
	for _, f := range c.Fields {
		losses.Add(f.From != "" && slices.Contains(c.Kind.Identity, f.Key), "changes "+f.Key+", so the file or its variables may belong to another site")
	}
	c.Loss = losses.String()
}

// Version identifies the changes, apart from their counts of records. It reveals no secret.
func (p *Plan) Version() string {
	sum := sha256.New()
	for _, c := range p.Changes {
		sum.Write(fmt.Appendf(nil, "%q %q %q\n", c.Resource, c.Action, c.Fields))
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// Block marks the changes whose loss is not allowed, and reports whether there are any. Allowing
// the site's new name also allows the other changes of its identity.
func (p *Plan) Block(allowed []string) (blocked bool) {
	renamed := slices.Contains(allowed, SiteKind) && slices.ContainsFunc(p.Changes, func(c *Change) bool { return c.Resource == SiteKind && c.Loss != "" })
	for _, c := range p.Changes {
		c.Blocked = c.Loss != "" && !slices.Contains(allowed, c.Resource) && (!renamed || !c.onlyIdentity)
		blocked = blocked || c.Blocked
	}
	return blocked
}

// resolve sets Want and Fields from the file's values.
func (c *Change) resolve(given Values, file []v1.SiteTable) error {
	var missing []error
	for _, key := range slices.Sorted(maps.Keys(given)) {
		if given[key] == Hidden && c.Have[key] != Hidden {
			missing = append(missing, Invalid(key, "the cluster does not have this secret yet"))
		}
	}
	if missing != nil {
		return errors.Join(missing...)
	}
	c.Want = maps.Clone(given)
	for key, value := range c.Kind.Automatic {
		if c.Have[key] == value && c.Want[key] == "" {
			c.Want[key] = value
		}
	}
	if err := c.Kind.Resolve(c.Name, c.Have, c.Want); err != nil {
		return err
	}
	if c.Kind.Relate != nil {
		if err := c.Kind.Relate(c.Name, c.Have, c.Want, file); err != nil {
			return err
		}
	}
	Compact(c.Want)
	c.compare()
	for key, value := range c.Want {
		if value == Hidden {
			c.Want[key] = cmp.Or(given[key], Hidden)
		}
	}
	return nil
}

func (c *Change) compare() {
	for _, key := range Keys(c.Have, c.Want) {
		f := v1.SiteField{Key: key, From: c.Have[key], To: c.Want[key]}
		if f.From == f.To {
			continue
		}
		if f.To != "" && c.Kind.Secret != nil && c.Kind.Secret(c.Want, key) {
			f.To = Hidden
		}
		c.Fields = append(c.Fields, f)
	}
}

// rank orders the changes: what the file lists by kind, and then the removals in reverse. So a
// replacement exists before the resource that it replaces is removed.
func (c *Change) rank(kinds []*Kind) int {
	removal, values := c.Want == nil || c.Table == NoTable, c.Want
	if removal {
		values = c.Have
	}
	rank := 2 * slices.Index(kinds, c.Kind)
	if c.Kind.First == nil || !c.Kind.First(values) {
		rank++
	}
	if removal {
		return 4*len(kinds) - rank
	}
	return rank
}

// Export returns the tables that describe a cluster.
func Export(kinds []*Kind, have State) []v1.SiteTable {
	tables := []v1.SiteTable{}
	for _, k := range kinds {
		for _, name := range slices.Sorted(maps.Keys(have[k.Name])) {
			t := v1.SiteTable{Kind: k.Name, Name: name, Values: have[k.Name][name]}
			if k.Expand != nil {
				t.Name, t.List = "", true
			}
			tables = append(tables, t)
		}
	}
	return tables
}
