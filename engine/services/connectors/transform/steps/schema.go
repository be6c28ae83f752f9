package steps

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"cairn/engine/format/schemafmt"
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

// latestVersion is the Version of a SchemaQuery for a subject's latest version, as in package lookup.
const latestVersion = -1

// SchemaQuery asks for a version of a subject, or without a subject for the schema that Ref names.
type SchemaQuery struct {
	Ref     schemafmt.Ref `json:"Ref"`
	Subject string        `json:"Subject"`
	Version int32         `json:"Version"`
	// Unknown is UnknownAuto, UnknownWait or UnknownFail.
	Unknown string `json:"Unknown"`
}

func (q SchemaQuery) String() string {
	switch {
	case q.Subject == "":
		return "schema " + q.Ref.String()
	case q.Version == latestVersion:
		return fmt.Sprintf("the latest version of subject %q", q.Subject)
	}
	return fmt.Sprintf("version %d of subject %q", q.Version, q.Subject)
}

// Schema is the result of a SchemaQuery.
type Schema struct {
	ID      int32            `json:"ID"`
	Source  schemafmt.Source `json:"Source"`
	Version int32            `json:"Version"` // 0 without a subject
}

// SchemaFinder returns a schema or ErrUnknownSchema. Any other error fails the call to the pipeline.
type SchemaFinder func(SchemaQuery) (Schema, error)

// coder converts a key or value, given the record's schema header for it. It takes the branches
// of its input and returns those of its result. Either may be nil.
type coder func(data, header []byte, known *branches) ([]byte, *branches, error)

// branches has decoded JSON without and with the names of its numeric Avro union branches. Steps
// get the former, so that they can calculate. If they leave it unchanged, encode takes the latter.
type branches struct{ bare, named []byte }

// schemaConfig is a decode or an encode step.
type schemaConfig struct {
	encodes, key bool
	// query has no subject if a decode step takes all schemas from its records.
	query   SchemaQuery
	message string
	unknown string // the Unknown of the queries for those schemas
}

// schemaState is the parsed schemas of a step. All partitions share it.
type schemaState struct {
	convert coder
	decoder *schemafmt.Decoder // nil for encode
	failure error              // of the SchemaFinder
	rounded bool               // see Group.Rounding
}

// Rounding returns the titles of the encode steps that have rounded a number to its floating-point
// type.
func (g *Group) Rounding() (titles []string) {
	for _, s := range g.Survey.definition.steps {
		if c, ok := s.config.(*schemaConfig); ok && g.schemas[c] != nil && g.schemas[c].rounded {
			titles = append(titles, s.title)
		}
	}
	return titles
}

func parseDecode(s *settings) *schemaConfig {
	c := parseSchemaStep(s)
	c.unknown = s.choice("unknown_schema", UnknownAuto, UnknownWait, UnknownFail)
	needsSubject := s.get("subject") != nil || s.get("version") != nil || s.get("message") != nil
	if c.query.Subject == "" && needsSubject {
		s.fail("subject", "is missing: version and message apply to the subject that it names")
	}
	return c
}

// parseEncode requires a version, because the output must not depend on when a record is processed.
func parseEncode(s *settings) *schemaConfig {
	s.require("subject", "version")
	c := parseSchemaStep(s)
	c.encodes = true
	return c
}

func parseSchemaStep(s *settings) *schemaConfig {
	return &schemaConfig{
		key: s.choice("part", "value", "key") == "key", message: s.text("message", ""),
		query: SchemaQuery{Subject: s.text("subject", ""), Version: int32(s.integer("version", latestVersion, 1, math.MaxInt32)), Unknown: UnknownWait},
	}
}

func (c *schemaConfig) start() (stage, stateful) { return c, nil }

func (c *schemaConfig) expects() []expected { return nil }

func (c *schemaConfig) open(find SchemaFinder) (state *schemaState, err error) {
	if c.query.Subject == "" {
		return c.decoding(find, nil), nil
	}
	schema, err := find(c.query)
	if err == nil {
		state, err = c.openWith(find, schema)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.query, err)
	}
	return state, nil
}

// openWith is open for a step with a subject, which has the given schema.
func (c *schemaConfig) openWith(find SchemaFinder, schema Schema) (*schemaState, error) {
	if c.encodes {
		encoder, err := schemafmt.NewEncoder(schema.Source, schema.ID, c.message)
		return encodingWith(encoder, cmp.Or(schema.Source.Format, schemafmt.Avro)), err
	}
	assumption, err := schemafmt.Assume(schemafmt.Choice{
		Source: schema.Source, ID: schema.ID, Version: schema.Version, Latest: c.query.Version == latestVersion, Message: c.message,
	})
	return c.decoding(find, assumption), err
}

// encodingWith returns the state of an encode step.
func encodingWith(encoder *schemafmt.Encoder, format schemafmt.Format) *schemaState {
	state := &schemaState{}
	var in schemafmt.Input
	in.Rounded = func(_, _ string) { state.rounded, in.Rounded = true, nil } // later records are spared the check
	state.convert = func(data, _ []byte, known *branches) ([]byte, *branches, error) {
		if known != nil && format == schemafmt.Avro && bytes.Equal(data, known.bare) {
			// This fails if the step's schema lacks the branches.
			if encoded, err := encoder.EncodeInput(known.named, in); err == nil {
				return encoded, nil, nil
			}
		}
		encoded, err := encoder.EncodeInput(data, in)
		return encoded, nil, err
	}
	return state
}

// decoding returns the state of a decode step. The assumption may be nil.
func (c *schemaConfig) decoding(find SchemaFinder, assumption *schemafmt.Assumption) *schemaState {
	state := &schemaState{}
	state.decoder = schemafmt.NewDecoder(func(ref schemafmt.Ref) (schemafmt.Source, error) {
		schema, err := find(SchemaQuery{Ref: ref, Unknown: c.unknown})
		if !errors.Is(err, ErrUnknownSchema) {
			state.failure = err
		}
		return schema.Source, err
	})
	state.decoder.AllowLargeJSON() // steps run in a child process with a memory limit
	state.convert = func(data, header []byte, _ *branches) ([]byte, *branches, error) {
		state.decoder.SetBareNumbers(true)
		decoded, err := assumption.Decode(state.decoder, data, header)
		if err == schemafmt.ErrNoSchema {
			err = fmt.Errorf("%w: for such payloads, give the step a subject", err)
		}
		if err != nil || !state.decoder.OmittedNames() {
			return decoded.JSON, nil, err
		}
		state.decoder.SetBareNumbers(false)
		named, err := assumption.Decode(state.decoder, data, header)
		return decoded.JSON, &branches{decoded.JSON, named.JSON}, err
	}
	return state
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
	data, known, name := &it.Value, &it.valueBranches, schemafmt.ValueHeader
	if c.key {
		data, known, name = &it.Key, &it.keyBranches, schemafmt.KeyHeader
	}
	header := schemafmt.FindHeader(it.Headers, name)
	if header != nil {
		it.Headers = slices.DeleteFunc(slices.Clone(it.Headers), func(h Header) bool { return h.Key == name })
	}
	if *data != nil {
		*data, *known, err = convert(*data, header, *known)
		it.document = document{}
	}
	return err
}

// CheckSchemas returns an error unless each step with a subject has a schema that it can use.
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
