// Package connectkinds adapts connectors, transforms, backups and models to the site file. The
// connectors of cairn.toml are no resources of a site file.
//
// It has no state and starts no goroutine.
package connectkinds

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"cairn/engine/auth"
	"cairn/engine/auth/acl"
	"cairn/engine/auth/policy"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/catalog"
	"cairn/engine/servicekit/resource"
	"cairn/engine/servicekit/service"
	"cairn/engine/servicekit/settings"
	"cairn/engine/servicekit/table"
	"cairn/engine/services/connect"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform"
)

const (
	connectorKind = "connector"
	backupKind    = "backup"
	typeKey       = "type"
	stateKey      = "state"
)

// tables lists the kinds whose resources are connectors. All but the first are named after their type.
var tables = []string{connectorKind, transform.TypeName, backupKind}

// Deps are what the checks need to know about the cluster.
type Deps struct {
	Metadata      func() *catalog.Snapshot
	PartitionsMax int
	Users         *auth.Users
	// WouldPermit is the Kafka server's method of that name.
	WouldPermit func(*policy.Principal, policy.Account, *acl.Set) (permits, error)
	// PlanSchemas is nil without a schema registry.
	PlanSchemas service.PlanSchemas
}

// All returns the package's kinds.
func All(runtime *connect.Runtime, node *transform.Node, deps Deps) []*resource.Kind {
	all := []*resource.Kind{modelKind(node)}
	for _, table := range tables {
		a := connectors{table, runtime, deps.Metadata}
		if table == transform.TypeName {
			all = append(all, transforms{a, deps, node, transform.Type(nil)}.kind())
		} else {
			all = append(all, a.kind())
		}
	}
	return all
}

// connectors adapts the connectors of one of the tables.
type connectors struct {
	table    string
	runtime  *connect.Runtime
	metadata func() *catalog.Snapshot
}

func (a connectors) kind() *resource.Kind {
	return &resource.Kind{
		Name: a.table, Stage: resource.Tasks, Read: a.read, Omitted: a.omitted, Resolve: a.resolve, Loss: a.loss, Identity: identityKeys(a.table), Leave: pause, Check: a.check, Trial: a.trial(),
		Secret: func(v resource.Values, key string) bool {
			return a.runtime.Masked(a.configOf("", v))[key] == settings.Mask
		},
		Put: func(ctx context.Context, _ *resource.Run, c *resource.Change) error {
			return a.put(ctx, c, a.configOf(c.Name, c.Want))
		},
		Delete: func(ctx context.Context, _ *resource.Run, c *resource.Change) error {
			return a.runtime.Delete(ctx, c.Name)
		},
	}
}

func tableOf(typeName string) string { return tables[max(slices.Index(tables, typeName), 0)] }

func (a connectors) read(ctx context.Context) (map[string]resource.Values, error) {
	list, err := a.runtime.List(ctx)
	all := map[string]resource.Values{}
	for _, info := range list {
		if tableOf(info.Type) == a.table && isResource(&info) {
			all[info.Name] = valuesOf(&info)
		}
	}
	return all, err
}

// omitted describes the connectors that belong to a node's cairn.toml.
func (a connectors) omitted(ctx context.Context) (notes []string, _ error) {
	list, err := a.runtime.List(ctx)
	for _, info := range list {
		if tableOf(info.Type) == a.table && !isResource(&info) {
			notes = append(notes, a.table+" "+info.Name+" is defined in cairn.toml")
		}
	}
	return notes, err
}

// valuesOf returns a connector as its table describes it.
func valuesOf(info *connect.Info) resource.Values {
	values := resource.Values{}
	maps.Copy(values, info.Config)
	values[task.NameSetting], values[task.TypeSetting], values[transform.CreatorIDSetting] = "", "", ""
	if tableOf(info.Type) == connectorKind {
		values[typeKey] = info.Type
	}
	if info.Target != connect.Running {
		values[stateKey] = strings.ToLower(string(info.Target))
	}
	return resource.Compact(values)
}

// LossBy returns a function that describes the loss of a connector's change as a site file would.
// The kinds are the result of All.
func LossBy(kinds []*resource.Kind) func(connect.Preview) string {
	return func(p connect.Preview) string {
		k, _ := resource.Find(kinds, tableOf(p.Before.Type)) // every table has a kind
		return k.LossOf(p.Before.Name, valuesOf(&p.Before), valuesOf(&p.After))
	}
}

func isResource(info *connect.Info) bool {
	return len(info.Files) == 0 && info.Placement != task.Machine
}

// configOf returns the settings of the connector that a table describes.
func (a connectors) configOf(name string, values resource.Values) map[string]string {
	config := map[string]string{task.NameSetting: name, task.TypeSetting: a.table}
	maps.Copy(config, values)
	if delete(config, stateKey); a.table == connectorKind {
		config[task.TypeSetting] = values[typeKey]
		delete(config, typeKey)
	}
	return config
}

func (a connectors) resolve(name string, have, want resource.Values) error {
	if have != nil && maps.Equal(have, want) {
		return nil
	}
	if given := want[task.NameSetting]; given != "" && given != name {
		return resource.Invalid(task.NameSetting, "the table's header has the name: remove this line")
	}
	if a.table == connectorKind {
		want[typeKey], want[task.TypeSetting] = strings.TrimSpace(cmp.Or(want[typeKey], want[task.TypeSetting])), ""
	}
	config := a.configOf(name, resource.Compact(want))
	if table := tableOf(config[task.TypeSetting]); table != a.table {
		return resource.Invalid(typeKey, "write this table as [%s.%s]", table, name)
	}
	want[task.NameSetting], want[task.TypeSetting] = "", ""
	typ, err := a.runtime.Validate(config)
	if err = cmp.Or(table.FaultsOf(err), resource.Choose(want, stateKey, "running", "paused", "stopped")); err != nil || have == nil {
		return err
	}
	stored := a.configOf(name, have)
	_ = a.runtime.Unmask(name, stored) // a secret that stays masked counts as changed
	_ = a.runtime.Unmask(name, config) // Validate has accepted the masks
	before, _ := typ.Parse(stored, false)
	after, _ := typ.Parse(config, false)
	for _, key := range resource.Keys(have, want) {
		if s := settings.Find(typ.AllSettings(), key); s != nil && sameValue(s, key, before, after) {
			want[key] = have[key]
		}
	}
	return nil
}

func sameValue(s *settings.Setting, key string, a, b settings.Config) bool {
	switch s.Kind {
	case settings.Int, settings.Bytes, settings.Duration:
		return a.Int(key) == b.Int(key) && (s.Default != "" || a.Has(key) == b.Has(key))
	case settings.Bool:
		return strings.EqualFold(a.String(key), b.String(key))
	case settings.List:
		return slices.Equal(a.List(key), b.List(key))
	case settings.Topic: // a type may derive an unset topic from its other settings
		return a.String(key) == b.String(key) && a.Has(key) == b.Has(key)
	}
	return a.String(key) == b.String(key)
}

func pause(have resource.Values) resource.Values {
	want := maps.Clone(have)
	want[stateKey] = cmp.Or(have[stateKey], "paused")
	return want
}

// check runs the save that put would make, without its write.
func (a connectors) check(ctx context.Context, run *resource.Run, c *resource.Change) error {
	if err := a.checkAmongOthers(ctx, run, c); err != nil || !changesSettings(c) {
		return err
	}
	return table.FaultsOf(a.runtime.CheckPut(ctx, c.Name, a.configOf(c.Name, c.Want)))
}

// checkAmongOthers applies the rules that depend on the file's other changes, and counts the loss.
func (a connectors) checkAmongOthers(ctx context.Context, run *resource.Run, c *resource.Change) error {
	if c.Have != nil {
		a.countLoss(ctx, c)
		return nil
	}
	list, err := a.runtime.List(ctx)
	names := map[string]bool{} // deletions come last, so they free no place
	for _, info := range list {
		if names[info.Name] = true; info.Name == c.Name {
			return resource.Invalid("", "a cairn.toml defines a connector of this name: remove one of the two tables")
		}
	}
	for _, table := range tables {
		for name := range run.After[table] {
			if names[name] = true; name == c.Name && table != a.table {
				return resource.Invalid("", "[%s.%s] has the same name: rename one of them", table, name)
			}
		}
	}
	if len(names) > limits.ConnectorsMax {
		return resource.Invalid("", "the cluster would have %d connectors and transforms, and the limit is %d", len(names), limits.ConnectorsMax)
	}
	return err
}

// put pauses before it changes the settings, and resumes afterwards, so that only wanted settings run.
func (a connectors) put(ctx context.Context, c *resource.Change, config map[string]string) (err error) {
	target := cmp.Or(connect.State(strings.ToUpper(c.Want[stateKey])), connect.Running)
	if c.Have == nil {
		_, err = a.runtime.Create(ctx, c.Name, config, target)
		return table.FaultsOf(err)
	}
	if target != connect.Running {
		err = a.runtime.SetTarget(ctx, c.Name, target)
	}
	if err == nil && changesSettings(c) {
		_, _, err = a.runtime.Put(ctx, c.Name, config)
	}
	if err != nil {
		return table.FaultsOf(err)
	}
	return a.runtime.SetTarget(ctx, c.Name, target)
}

func changesSettings(c *resource.Change) bool {
	return c.Want != nil && (len(c.Fields) > 1 || !c.Changed(stateKey))
}
