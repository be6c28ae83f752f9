package backup

import (
	"context"
	"slices"

	"cairn/engine/api"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/storage/backup/archive"
)

const schemasNote = "schemas that were registered after the backup are missing, and new schemas get much higher IDs; " +
	"import the missing schemas with their old IDs and versions if you have them, and only then restart the producers"

// skipSchemaIDs makes the schema registry skip the IDs that may have been assigned after the backup,
// even if that has no schemas. The registry's topic must be complete, and must not accept records yet.
func skipSchemaIDs(ctx context.Context, m *marker) error {
	return m.write(ctx, func(t *znode.Tree) []jute.Op { return ownstate.Put(t, ownstate.SchemaGapPath, []byte("{}")) })
}

func hasSchemas(m *archive.Manifest) bool {
	return slices.ContainsFunc(m.Topics, func(t archive.Topic) bool { return t.Name == api.SchemasTopic })
}

// protectSchemaIDs calls skipSchemaIDs if the topic is the registry's, or if its records may have
// the IDs of another cluster's registry.
func (r *topicRestore) protectSchemaIDs(ctx context.Context) error {
	s := r.brokers.Catalog()
	switch {
	case r.name == api.SchemasTopic:
		r.plan.notes = append(r.plan.notes, schemasNote)
	case r.schemasOf == "" || r.schemasOf == s.ClusterID:
		return nil
	case s.Topic(api.SchemasTopic) != nil:
		r.plan.notes = append(r.plan.notes, "the backup is from another cluster: unless this cluster's schemas were restored or copied from there, "+
			"schema IDs in topic "+r.name+" can name other schemas here")
	}
	return skipSchemaIDs(ctx, r.marker)
}
