package transform

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"cairn/engine/auth/policy"
	"cairn/engine/servicekit/records"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connectors/transform/steps"
)

// A `decode` or `encode` step waits for a schema, because the registry is unavailable or does not
// have it yet. Grade: bad.
const codeSchemaUnavailable task.Code = "transform-schema-unavailable"

// Schemas are confirmed at most once in confirmInterval, and in a twentieth of the time.
const confirmInterval, confirmFactor = time.Second, 20

// schemaSet is what a child has got from the registry, and may have cached.
type schemaSet struct {
	sent      map[steps.SchemaQuery]uint32 // the checksum of each result
	confirmAt time.Duration                // on the monotonic clock
}

func (set *schemaSet) add(q steps.SchemaQuery, schema steps.Schema) {
	if set.sent == nil {
		set.sent = map[steps.SchemaQuery]uint32{}
	}
	set.sent[q] = checksumOf(schema)
}

func checksumOf(schema steps.Schema) uint32 {
	return crc32.Update(uint32(schema.ID), crc32.IEEETable, []byte(schema.Source.Text))
}

// confirmSchemas ends the session if a schema was deleted or replaced, or the creator may no longer
// read it. While the registry is unavailable, the child keeps its schemas.
func (s *session) confirmSchemas() error {
	began := s.now()
	if s.schemas.sent == nil || began < s.schemas.confirmAt {
		return nil
	}
	find := s.node.schemaFinder(s.ctx, s.identity.caller())
	for q, checksum := range s.schemas.sent {
		schema, err := find(q)
		if errors.Is(err, steps.ErrUnknownSchema) || err == nil && checksumOf(schema) != checksum {
			return errRestart
		}
		if s.now()-began > confirmInterval { // the next call starts elsewhere in the map
			break
		}
	}
	s.schemas.confirmAt = began + max(confirmInterval, confirmFactor*(s.now()-began))
	return nil
}

// schemaFinder returns a finder that has the caller's rights, and does not wait.
func (n *Node) schemaFinder(ctx context.Context, c *Caller) steps.SchemaFinder {
	return func(q steps.SchemaQuery) (schema steps.Schema, err error) {
		p, err := n.principalOf(c.Creator)
		if err != nil {
			return schema, err
		}
		if c.User == "" && !c.Admin { // an anonymous caller
			p = policy.Principal{Address: c.Address, Proxied: c.Proxied}
		}
		return findSchema(ctx, n.deps.Schemas.ReaderFor(p), q)
	}
}

func findSchema(ctx context.Context, schemas records.Schemas, q steps.SchemaQuery) (steps.Schema, error) {
	source, version, err := records.FindSchema(ctx, schemas, q.Ref, q.Subject, q.Version)
	if errors.Is(err, records.ErrSchemaRefused) {
		err = steps.SchemaRefusal(err.Error())
	}
	return steps.Schema{ID: version.ID, Source: source, Version: version.Version}, err
}

// awaitSchema is the steps.SchemaFinder of a running transform.
func (s *session) awaitSchema(q steps.SchemaQuery) (steps.Schema, error) {
	began := s.now()
	defer func() { s.batch.cost.waited += s.now() - began }()
	for tries := 0; ; tries++ {
		schema, err := s.node.schemaFinder(s.ctx, s.identity.caller())(q)
		if err == nil {
			s.schemas.add(q, schema)
		}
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
