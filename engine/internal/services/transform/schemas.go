package transform

import (
	"context"
	"errors"
	"fmt"

	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/records"
	"cairn/engine/internal/services/transform/steps"
)

// A `decode` or `encode` step waits for a schema, because the registry is unavailable or does not
// have it yet.
const codeSchemaUnavailable task.Code = "transform-schema-unavailable"

// schemaFinder returns a finder that does not wait.
func (n *Node) schemaFinder(ctx context.Context) steps.SchemaFinder {
	return func(q steps.SchemaQuery) (schema steps.Schema, err error) {
		schema.Source, schema.ID, err = records.FindSchema(ctx, n.deps.Schemas, q.Ref, q.Subject, q.Version)
		return schema, err
	}
}

// awaitSchema is the steps.SchemaFinder of a running transform.
func (s *session) awaitSchema(q steps.SchemaQuery) (steps.Schema, error) {
	began := s.now()
	defer func() { s.batch.cost.waited += s.now() - began }()
	for tries := 0; ; tries++ {
		schema, err := s.node.schemaFinder(s.ctx)(q)
		unknown := errors.Is(err, steps.ErrUnknownSchema)
		if err == nil || unknown && (q.Unknown == steps.UnknownFail || q.Unknown == steps.UnknownAuto && !s.node.deps.Mirrored()) {
			s.status.set(noteSchema, "")
			return schema, err
		}
		text := fmt.Sprintf("it is waiting for %s: %v", q, err)
		if unknown && q.Subject == "" {
			text += `; to make such records dead letters, set unknown_schema = "fail" in the decode step`
		}
		s.status.set(noteSchema, text)
		if err := s.pause(tries); err != nil {
			return steps.Schema{}, err
		}
	}
}
