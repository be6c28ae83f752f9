package subjects

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/base/ordered"
	"cairn/engine/format/schemafmt"
)

// The topic is compacted, and has the JSON that other registries read and write:
//
//	keytype         rest of the key            value
//	SCHEMA          subject, version, magic 1  subject, version, id, guid, schemaType, references, schema, deleted
//	CONFIG          subject or null, magic 0   compatibilityLevel, normalize
//	MODE            subject or null, magic 0   mode
//	DELETE_SUBJECT  subject, magic 0           subject, version: soft-deletes the versions up to this one
//	CLEAR_SUBJECT   subject, magic 0           removes the soft-deleted versions; cairn only reads it
//	NOOP            highestIDSubject, magic 0  id: the highest ID so far; other registries ignore it
//
// A null value deletes permanently. Other types are skipped.
const (
	schemaRecord = "SCHEMA"
	configRecord = "CONFIG"
	modeRecord   = "MODE"
	deleteRecord = "DELETE_SUBJECT"
	clearRecord  = "CLEAR_SUBJECT"
	noopRecord   = "NOOP"

	highestIDSubject = "cairn-highest-id"
	// contextPrefix begins the subjects of a context, which has IDs of its own.
	contextPrefix = ":."
)

// Record is a record of the topic.
type Record struct {
	Key, Value []byte
	// Copied means that a link has brought the record from another cluster.
	Copied bool
}

// recordKey must keep the order of its fields, because compaction compares bytes.
type recordKey struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Version int32   `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

type recordValue struct {
	Subject    string                `json:"subject,omitempty"`
	Version    int32                 `json:"version,omitempty"`
	ID         int32                 `json:"id,omitempty"`
	GUID       string                `json:"guid,omitempty"`
	Format     schemafmt.Format      `json:"schemaType,omitempty"`
	References []api.SchemaReference `json:"references,omitempty"`
	Text       string                `json:"schema,omitempty"`
	Deleted    *bool                 `json:"deleted,omitempty"`
	Mode       string                `json:"mode,omitempty"`
	Config
	*Contract
}

// Apply adds the next record of the topic, which it does not retain. The error says why it has
// skipped the record.
func (s *State) Apply(r Record) error {
	err := s.apply(r)
	if err != nil {
		s.Skipped++
	}
	return err
}

func (s *State) apply(r Record) error {
	var key recordKey
	if err := json.Unmarshal(r.Key, &key); err != nil {
		return err
	}
	subject := *cmp.Or(key.Subject, new(Global))
	if !slices.Contains([]string{schemaRecord, configRecord, modeRecord, deleteRecord, clearRecord}, key.Type) && subject != highestIDSubject {
		return nil
	}
	if strings.Contains(subject, "\x00") || strings.HasPrefix(subject, contextPrefix) {
		return errors.New("the subject has a zero byte or belongs to a context")
	}
	var value recordValue
	if len(r.Value) > 0 {
		if err := json.Unmarshal(r.Value, &value); err != nil {
			return err
		}
	}
	present := len(r.Value) > 0 && string(r.Value) != "null" && string(r.Value) != "{}"
	s.noteSpelling(string(encodeKey(key.Type, subject, key.Version)), string(r.Key), present)
	switch key.Type {
	case schemaRecord:
		if present {
			return s.applySchema(subject, key.Version, &value, r.Copied)
		}
		s.remove(subject, key.Version)
	case configRecord:
		s.Bytes += assign(&s.configs, subject, value.Config)
	case modeRecord:
		s.Bytes += assign(&s.modes, subject, value.Mode)
	case deleteRecord, clearRecord:
		s.applyDeletion(subject, value.Version, key.Type == clearRecord && present)
	case noopRecord:
		s.highestID = max(s.highestID, value.ID)
	}
	return nil
}

func (s *State) applySchema(subject string, number int32, value *recordValue, copied bool) error {
	s.highestID = max(s.highestID, value.ID)
	if subject == Global || number <= 0 || value.ID < 0 || value.Text == "" {
		return errors.New("the subject, version, ID or schema is missing")
	}
	schema := &Schema{ID: value.ID, Format: cmp.Or(value.Format, schemafmt.Avro), Text: value.Text, References: value.References}
	if !value.Empty() {
		schema.Contract = value.Contract
	}
	var err error
	if schema.GUID, err = ParseGUID(value.GUID); err != nil {
		schema.GUID, schema.derived = schema.digest(schema.Text), true
	}
	s.put(Version{schema, subject, number, value.Deleted != nil && *value.Deleted, copied})
	return nil
}

func (s *State) applyDeletion(subject string, upTo int32, permanent bool) {
	versions, _ := s.Versions(subject, true)
	for _, v := range versions {
		if permanent && v.Deleted {
			s.remove(subject, v.Number)
		} else if v.Number <= upTo && !v.Deleted {
			s.put(Version{v.Schema, subject, v.Number, true, v.copied})
		}
	}
}

func (s *State) noteSpelling(usual, key string, present bool) {
	known, _ := s.spellings.Get(usual)
	switch i := slices.Index(known, key); {
	case key == usual || present == (i >= 0):
	case present:
		s.spellings, s.Bytes = s.spellings.Put(usual, append(slices.Clip(known), key)), s.Bytes+int64(entryBytes+len(key))
	case len(known) == 1:
		s.spellings, s.Bytes = s.spellings.Without(usual), s.Bytes-int64(entryBytes+len(key))
	default:
		s.spellings, s.Bytes = s.spellings.Put(usual, slices.Concat(known[:i], known[i+1:])), s.Bytes-int64(entryBytes+len(key))
	}
}

// assign stores a setting, or removes it if it is zero. It returns the change in memory.
func assign[V comparable](m *ordered.Map[V], subject string, value V) int64 {
	before := m.Len()
	if value == *new(V) {
		*m = m.Without(subject)
	} else {
		*m = m.Put(subject, value)
	}
	return int64((m.Len() - before) * (entryBytes + len(subject)))
}

// tombstones returns the records that delete a key in all its spellings.
func (s *State) tombstones(typ, subject string, version int32) []Record {
	records := []Record{{Key: encodeKey(typ, subject, version)}}
	others, _ := s.spellings.Get(string(records[0].Key))
	for _, key := range others {
		records = append(records, Record{Key: []byte(key)})
	}
	return records
}

func (v *Version) record() Record {
	value := recordValue{
		Subject: v.Subject, Version: v.Number, ID: v.ID, References: v.References, Text: v.Text, Deleted: &v.Deleted, Contract: v.Contract,
	}
	if !v.derived {
		value.GUID = v.GUID.String()
	}
	if v.Format != schemafmt.Avro {
		value.Format = v.Format
	}
	return Record{Key: encodeKey(schemaRecord, v.Subject, v.Number), Value: encode(value)}
}

// HighestIDRecord returns the record that keeps HighestID even if no schema has that ID.
func (s *State) HighestIDRecord() Record {
	return newRecord(noopRecord, highestIDSubject, recordValue{ID: s.highestID})
}

func newRecord(typ, subject string, value recordValue) Record {
	return Record{Key: encodeKey(typ, subject, 0), Value: encode(value)}
}

func encodeKey(typ, subject string, version int32) []byte {
	key := recordKey{Type: typ}
	if subject != Global {
		key.Subject = &subject
	}
	if typ == schemaRecord {
		key.Version, key.Magic = version, 1
	}
	return encode(key)
}

func encode(value any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // this package's types cannot fail
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
