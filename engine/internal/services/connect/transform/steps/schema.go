package steps

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/engine/api/schemafmt"
)

// ErrUnknownSchema means that the registry does not have a schema.
var ErrUnknownSchema = schemafmt.ErrUnknownSchema

// SchemaRefusal says why the registry withholds a schema. It matches ErrUnknownSchema.
type SchemaRefusal string

func (r SchemaRefusal) Error() string { return string(r) }
func (SchemaRefusal) Unwrap() error   { return ErrUnknownSchema }

// What a decode step does with a record whose schema is not in the registry.
const (
	UnknownAuto = "auto" // wait if the registry is a mirror, which may lag
	UnknownWait = "wait"
	UnknownFail = "fail"
)

// SchemaQuery asks for a version of a subject, or without a subject for the schema that Ref names.
type SchemaQuery struct {
	Ref     schemafmt.Ref
	Subject string
	Version int32
	// Unknown is UnknownAuto, UnknownWait or UnknownFail.
	Unknown string
}

func (q SchemaQuery) String() string {
	if q.Subject != "" {
		return fmt.Sprintf("version %d of subject %q", q.Version, q.Subject)
	}
	return "schema " + q.Ref.String()
}

// Schema is the result of a SchemaQuery.
type Schema struct {
	ID     int32
	Source schemafmt.Source
}

// SchemaFinder returns a schema or ErrUnknownSchema. Any other error fails the call to the pipeline.
type SchemaFinder func(SchemaQuery) (Schema, error)

// coder converts a key or value, given the record's schema header for it.
type coder func(data, header []byte) ([]byte, error)

// schemaConfig is a decode step, or with a subject an encode step.
type schemaConfig struct {
	key     bool
	query   SchemaQuery
	message string
}

// schemaState is the parsed schemas of a step. All partitions share it.
type schemaState struct {
	convert coder
	decoder *schemafmt.Decoder // nil for encode
	failure error              // of the SchemaFinder
}

func parseDecode(s *settings) *schemaConfig {
	return &schemaConfig{
		key:   s.choice("part", "value", "key") == "key",
		query: SchemaQuery{Unknown: s.choice("unknown_schema", UnknownAuto, UnknownWait, UnknownFail)},
	}
}

// parseEncode requires a version, because the output must not depend on when a record is processed.
func parseEncode(s *settings) *schemaConfig {
	s.require("subject", "version")
	return &schemaConfig{
		key: s.choice("part", "value", "key") == "key", message: s.text("message", ""),
		query: SchemaQuery{Subject: s.text("subject", ""), Version: int32(s.integer("version", 1, 1, math.MaxInt32)), Unknown: UnknownWait},
	}
}

func (c *schemaConfig) start() (stage, stateful) { return c, nil }

func (c *schemaConfig) expects() []expected { return nil }

func (c *schemaConfig) open(find SchemaFinder) (*schemaState, error) {
	state := &schemaState{}
	if c.query.Subject == "" {
		state.decoder = schemafmt.NewDecoder(func(ref schemafmt.Ref) (schemafmt.Source, error) {
			schema, err := find(SchemaQuery{Ref: ref, Unknown: c.query.Unknown})
			if !errors.Is(err, ErrUnknownSchema) {
				state.failure = err
			}
			return schema.Source, err
		})
		state.convert = func(data, header []byte) ([]byte, error) {
			decoded, err := state.decoder.Decode(data, header)
			return decoded.JSON, err
		}
		return state, nil
	}
	var encoder *schemafmt.Encoder
	schema, err := find(c.query)
	if err == nil {
		encoder, err = schemafmt.NewEncoder(schema.Source, schema.ID, c.message)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.query, err)
	}
	state.convert = func(data, _ []byte) ([]byte, error) { return encoder.Encode(data) }
	return state, nil
}

func (c *schemaConfig) process(r *run, in, out []item) (_ []item, err error) {
	state := r.env.Group.schemas[c]
	if state == nil && slices.ContainsFunc(in, func(it item) bool { return it.live() }) {
		if state, err = c.open(r.env.Schema); err != nil {
			return nil, err
		}
		r.env.Group.schemas[c] = state
	} else if state != nil && state.decoder != nil {
		state.decoder.Retry()
	}
	defer r.env.Evaluating(-1)
	for _, it := range in {
		switch {
		case it.live():
			r.env.Evaluating(it.Offset)
			if err := c.apply(state.convert, &it); state.failure != nil {
				return nil, state.failure
			} else if err != nil {
				r.fail(&it, err)
				continue
			}
		case c.key:
			it.stale |= keyPart
		default:
			it.stale |= valuePart
		}
		out = append(out, it)
	}
	return out, nil
}

// apply converts an item's key or value, unless that is null. It removes the schema header, which
// would make a consumer misread the result.
func (c *schemaConfig) apply(convert coder, it *item) (err error) {
	data, name := &it.Value, schemafmt.ValueHeader
	if c.key {
		data, name = &it.Key, schemafmt.KeyHeader
	}
	header := schemafmt.FindHeader(it.Headers, name)
	if header != nil {
		it.Headers = slices.DeleteFunc(slices.Clone(it.Headers), func(h Header) bool { return h.Key == name })
	}
	if *data != nil {
		*data, err = convert(*data, header)
		it.document = document{}
	}
	return err
}

// CheckSchemas returns an error unless each encode step has a schema that it can use.
func (d *Definition) CheckSchemas(find SchemaFinder) error {
	for _, s := range d.steps {
		if c, ok := s.config.(*schemaConfig); ok {
			if _, err := c.open(find); err != nil {
				return fmt.Errorf("%s: %w", s.title, err)
			}
		}
	}
	return nil
}
