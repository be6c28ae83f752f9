package records

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"cairn/engine/api"
	"cairn/engine/auth/policy"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/lookup"
)

// lookupTimeout lets a read return the stored bytes while the registry's topic has no leader.
const lookupTimeout = 5 * time.Second

// Schemas finds the schemas that records name.
type Schemas = lookup.Reader

// SchemaRegistry gives each principal the schemas that it may read.
type SchemaRegistry interface {
	ReaderFor(policy.Principal) Schemas
}

// ErrSchemaRefused matches the error for a schema that exists, but is forbidden or invalid.
var ErrSchemaRefused = lookup.ErrRefused

// Decoded describes a record whose key or value names a schema.
type Decoded struct {
	// Key and Value are nil for a part that names none.
	Key, Value *api.RecordSchema

	storedKey, storedValue []byte // a copy with a size limit does not have them
}

// failure returns why the value or the key was not decoded, or "". It may be called on nil.
func (d *Decoded) failure() string {
	switch {
	case d == nil:
	case d.Value != nil && d.Value.Error != "":
		return d.Value.Error
	case d.Key != nil:
		return d.Key.Error
	}
	return ""
}

// PlainKey borrows the key. A key that a schema has decoded to a string loses its quotes.
func (r *Record) PlainKey() []byte {
	if d := r.Decoded; d != nil && d.Key != nil && d.Key.Error == "" {
		return recordfmt.Unquote(r.Key)
	}
	return r.Key
}

// stored returns the key and the value as they were before decoding.
func (r *Record) stored() (key, value []byte) {
	if r.Decoded != nil {
		return r.Decoded.storedKey, r.Decoded.storedValue
	}
	return r.Key, r.Value
}

// decoding is a Reader's decoder. It ends with the Reader, so that the limit on concurrent reads
// also limits the parsed schemas, and a tail finds schemas that are registered later.
type decoding struct {
	schemas    Schemas
	assumption *schemafmt.Assumption // may be nil
	topic      string
	hasSubject func() bool // for the values of the topic
	decoder    *schemafmt.Decoder
	lost       map[int32]bool // the IDs that a restore has lost
	failure    error          // of the registry; one timeout stands for all lookups
}

// apply decodes a record, and returns the bytes that this adds to the work of the read.
func (d *decoding) apply(ctx context.Context, r *Record) int64 {
	if d.decoder == nil {
		d.lost = map[int32]bool{}
		d.decoder = schemafmt.NewDecoder(func(ref schemafmt.Ref) (schemafmt.Source, error) { return d.find(ctx, ref, "") })
		d.decoder.SetBareNumbers(true)
		d.hasSubject = sync.OnceValue(func() bool {
			_, err := d.find(ctx, schemafmt.Ref{}, d.topic+"-value")
			return !errors.Is(err, schemafmt.ErrUnknownSchema)
		})
	}
	key, keySchema := d.decoder.ShowKey(r.Key, schemafmt.FindHeader(r.Headers, schemafmt.KeyHeader))
	value, valueSchema := d.assumption.ShowValue(d.decoder, r.Value, schemafmt.FindHeader(r.Headers, schemafmt.ValueHeader))
	if valueSchema != nil && valueSchema.Type == "" && d.assumption == nil && !d.lost[valueSchema.ID] && !d.hasSubject() {
		// Plain binary values can start like an ID too, so the rule for keys applies.
		value, valueSchema = d.decoder.ShowKey(r.Value, schemafmt.FindHeader(r.Headers, schemafmt.ValueHeader))
	}
	if keySchema == nil && valueSchema == nil {
		return 0
	}
	r.Key, r.Value, r.Decoded = key, value, &Decoded{keySchema, valueSchema, r.Key, r.Value}
	return int64(len(key) + len(value))
}

func (d *decoding) find(ctx context.Context, ref schemafmt.Ref, subject string) (schemafmt.Source, error) {
	switch {
	case d.schemas.TopicID() == [16]byte{}: // a lookup would ask the quorum about each binary value
		return schemafmt.Source{}, schemafmt.ErrUnknownSchema
	case d.failure != nil:
		return schemafmt.Source{}, d.failure
	}
	source, _, err := FindSchema(ctx, d.schemas, ref, subject, lookup.Latest)
	if !errors.Is(err, schemafmt.ErrUnknownSchema) && !errors.Is(err, ErrSchemaRefused) {
		d.failure = err
	}
	if errors.Is(err, lookup.ErrLost) {
		d.lost[ref.ID] = true
	}
	return source, err
}

// FindSchema returns a version of a subject, or without a subject the schema that ref names,
// whose Version has only the ID. An error other than schemafmt.ErrUnknownSchema and ErrSchemaRefused
// may be temporary.
func FindSchema(ctx context.Context, schemas Schemas, ref schemafmt.Ref, subject string, version int32) (_ schemafmt.Source, found lookup.Version, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var s lookup.Schema
	switch {
	case subject != "":
		s, found, err = schemas.ByVersion(ctx, subject, version)
	case ref.GUID != "":
		s, err = schemas.ByGUID(ctx, ref.GUID)
	default:
		s, err = schemas.ByID(ctx, ref.ID)
	}
	if errors.Is(err, lookup.ErrLost) {
		err = fmt.Errorf("%w: %w", schemafmt.ErrUnknownSchema, lookup.ErrLost)
	} else if errors.Is(err, lookup.ErrNotFound) {
		err = schemafmt.ErrUnknownSchema
	}
	found.ID = s.ID
	return schemafmt.NewSource(s.Type, s.Text, s.Imports), found, err
}
