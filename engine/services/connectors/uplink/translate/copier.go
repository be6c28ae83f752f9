package translate

import (
	"context"
	"errors"
	"fmt"

	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/lookup"
)

// earlierMax is how many earlier versions are registered before a version.
const earlierMax = 32

// registry is the local or the remote schema registry. The methods are those of lookup.Registry.
type registry interface {
	ByID(ctx context.Context, id int32) (lookup.Schema, error)
	ByGUID(ctx context.Context, guid string) (lookup.Schema, error)
	ByVersion(ctx context.Context, subject string, version int32) (lookup.Schema, lookup.Version, error)
	Uses(ctx context.Context, id int32) ([]lookup.Version, error)
	Register(ctx context.Context, subject string, schema api.NewSchema) (lookup.Schema, lookup.Version, error)
}

func byRef(ctx context.Context, r registry, ref schemafmt.Ref) (lookup.Schema, error) {
	if ref.GUID != "" {
		return r.ByGUID(ctx, ref.GUID)
	}
	return r.ByID(ctx, ref.ID)
}

// copier copies one schema and its references from the source's registry to the target's.
type copier struct {
	*Translator
	// versions has the target's version for each reference that was read; 0 until it is registered.
	versions map[lookup.Reference]int32
	bytes    int
}

func (t *Translator) newCopier() *copier {
	return &copier{Translator: t, versions: map[lookup.Reference]int32{}}
}

// copyInOrder registers a schema after the earlier versions of its subject. Records use versions in
// any order, but each version is only known to be compatible with the one before it.
func (c *copier) copyInOrder(ctx context.Context, subject string, schema lookup.Schema, from lookup.Version) (lookup.Schema, lookup.Version, error) {
	if from.Version > 1 && (len(schema.References) > 0 || !c.targetHas(ctx, subject, schema)) {
		for number := max(from.Version-earlierMax, 1); number < from.Version; number++ {
			earlier, version, err := c.source.ByVersion(ctx, from.Subject, number)
			if err == nil && !version.Deleted {
				_, _, err = c.newCopier().register(ctx, subject, earlier)
			}
			if err != nil && !errors.Is(err, lookup.ErrNotFound) && !errors.Is(err, ErrRefused) { // no record needs it yet
				return lookup.Schema{}, lookup.Version{}, err
			}
		}
	}
	return c.register(ctx, subject, schema)
}

// targetHas saves the requests for earlier versions on a metered link.
func (c *copier) targetHas(ctx context.Context, subject string, schema lookup.Schema) bool {
	if c.target != registry(c.remote) {
		return false
	}
	_, _, err := c.remote.find(ctx, subject, api.NewSchema{Type: schema.Type, Schema: schema.Text})
	return err == nil
}

// register registers a schema after its references. Their subjects are renamed like topics, so that
// sites can have different files of the same name.
func (c *copier) register(ctx context.Context, subject string, schema lookup.Schema) (lookup.Schema, lookup.Version, error) {
	request := api.NewSchema{Type: schema.Type, Schema: schema.Text}
	for _, ref := range schema.References {
		renamed := c.rename(ref.Subject)
		if renamed == c.rename("") { // the template has no {topic}
			renamed = ref.Subject
		}
		err := c.visit(ctx, ref, func(imported lookup.Schema) (int32, error) {
			_, version, err := c.register(ctx, renamed, imported)
			return version.Version, err
		})
		if err != nil {
			return lookup.Schema{}, lookup.Version{}, err
		}
		request.References = append(request.References, lookup.Reference{Name: ref.Name, Subject: renamed, Version: c.versions[ref]})
	}
	copied, version, err := c.target.Register(ctx, subject, request)
	if err != nil {
		err = fmt.Errorf("register under subject %.300q: %w", subject, err)
	}
	return copied, version, err
}

// sourceOf returns a schema of the source with its imports.
func (c *copier) sourceOf(ctx context.Context, ref schemafmt.Ref) (schemafmt.Source, error) {
	schema, err := byRef(ctx, c.source, ref)
	source := schemafmt.NewSource(schema.Type, schema.Text, nil)
	if err == nil {
		err = c.addImports(ctx, &source, schema)
	}
	return source, err
}

func (c *copier) addImports(ctx context.Context, source *schemafmt.Source, of lookup.Schema) error {
	for _, ref := range of.References {
		err := c.visit(ctx, ref, func(imported lookup.Schema) (int32, error) {
			err := c.addImports(ctx, source, imported)
			source.Imports = append(source.Imports, schemafmt.Import{Name: ref.Name, Text: imported.Text})
			return ref.Version, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// visit calls f once for each referenced schema, and keeps the version that f returns.
func (c *copier) visit(ctx context.Context, ref lookup.Reference, f func(lookup.Schema) (int32, error)) error {
	version, seen := c.versions[ref]
	if version != 0 {
		return nil
	}
	if seen || len(c.versions) >= schemafmt.ImportsMax || c.bytes > schemafmt.SourceBytesMax {
		return refusal{errors.New("the schema's references form a cycle, or are too many or too large")}
	}
	imported, _, err := c.source.ByVersion(ctx, ref.Subject, ref.Version)
	if err != nil {
		return fmt.Errorf("read version %d of subject %.300q: %w", ref.Version, ref.Subject, err)
	}
	c.versions[ref], c.bytes = 0, c.bytes+len(imported.Text)
	c.versions[ref], err = f(imported)
	return err
}
