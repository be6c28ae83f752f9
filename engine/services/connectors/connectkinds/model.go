package connectkinds

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"slices"

	"cairn/engine/base/limits"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/connect/stored"
	"cairn/engine/services/connectors/transform"
)

const (
	modelTable = "model"
	ownerKey   = "owner"
)

type models struct{ node *transform.Node }

func modelKind(node *transform.Node) *resource.Kind {
	a := models{node}
	return &resource.Kind{
		Name: modelTable, Stage: resource.Content, Read: a.read, Resolve: resolveModel, Leave: resource.Keep,
		Loss: resource.OnDeletion("deletes the model's file"), Check: a.check, Put: a.put, Download: node.DownloadModel,
		Delete: func(ctx context.Context, run *resource.Run, c *resource.Change) error {
			return node.DeleteModel(ctx, &transform.Caller{Admin: true}, c.Name, plannedSpecs(run.After, ""))
		},
	}
}

func (a models) read(ctx context.Context) (map[string]resource.Values, error) {
	list, err := a.node.Models(ctx)
	all := map[string]resource.Values{}
	for name, m := range list {
		all[name] = resource.Compact(resource.Values{resource.FileKey: m.SHA256, ownerKey: m.Owner})
	}
	return all, err
}

func resolveModel(name string, have, want resource.Values) error {
	if err := resource.OnlyKeys(want, "file", resource.FileKey, ownerKey); err != nil {
		return err
	}
	sum, err := hex.DecodeString(want[resource.FileKey])
	want[resource.FileKey], want[ownerKey], want["file"] = hex.EncodeToString(sum), cmp.Or(want[ownerKey], have[ownerKey]), ""
	switch {
	case stored.CheckName(name) != nil:
		return resource.Invalid("", "a model's name has 1 to %d letters, digits, '.', '_' and '-', and does not begin with '.' or '-'", limits.ConnectorNameBytesMax)
	case err != nil || len(sum) != sha256.Size:
		return resource.Invalid(resource.FileKey, "a model needs a file, or a SHA-256 of 64 hexadecimal digits")
	case have != nil && want[ownerKey] != have[ownerKey]:
		return resource.Invalid(ownerKey, "the owner of a model cannot change")
	}
	return nil
}

func (a models) check(ctx context.Context, run *resource.Run, c *resource.Change) error {
	specs := plannedSpecs(run.After, "")
	switch {
	case c.Want == nil && slices.ContainsFunc(specs, func(s transform.Spec) bool { return s.Uses(c.Name) }):
		return resource.Invalid("", "a transform still uses this model")
	case c.Want == nil:
		return nil
	case c.Changed(ownerKey) && run.After["user"][c.Want[ownerKey]] == nil:
		return resource.Invalid(ownerKey, "user %q does not exist", c.Want[ownerKey])
	}
	existing, err := a.node.Models(ctx)
	if err = cmp.Or(err, run.CheckCount(c, limits.ModelsMax, "models"), checkModelBytes(run, c, existing)); err != nil {
		return err
	}
	err = a.node.CheckModel(ctx, c.Name, run.Files[c.Want[resource.FileKey]], specs)
	if errors.Is(err, transform.ErrInvalidModel) {
		return resource.Invalid("file", "%v", err)
	}
	return err
}

// checkModelBytes applies the limit on all models together, as they are just after a change.
func checkModelBytes(run *resource.Run, c *resource.Change, existing map[string]transform.Model) error {
	all := maps.Clone(run.Before[modelTable])
	all[c.Name] = c.Want
	var total int64
	for name, values := range all {
		total += cmp.Or(resource.File(run.Files[values[resource.FileKey]]).Size(), existing[name].Bytes)
	}
	if total > limits.ModelsBytesMax {
		return resource.Invalid("file", "all models together would exceed the limit of %d MiB: delete one first, in a separate apply", limits.ModelsBytesMax>>20)
	}
	return nil
}

func (a models) put(ctx context.Context, run *resource.Run, c *resource.Change) error {
	caller := &transform.Caller{Admin: true}
	if c.Have == nil {
		caller.User = c.Want[ownerKey]
	}
	err := a.node.Enroll(ctx, caller)
	if err == nil {
		_, err = a.node.StoreModel(ctx, caller, c.Name, run.Files[c.Want[resource.FileKey]], plannedSpecs(run.After, ""))
	}
	return err
}
