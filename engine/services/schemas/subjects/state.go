// Package subjects has the state and the rules of the schema registry. A [State] is the result of
// the records in the registry's topic. A change is planned as further records, and takes effect only
// when those are read back. record.go has the format.
//
// The package is pure, and knows nothing of rights.
package subjects

import (
	"encoding/binary"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"cairn/engine/api"
	"cairn/engine/base/ordered"
	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/lookup"
)

// entryBytes is roughly the memory of a schema, version, reference or setting, besides its texts.
const entryBytes = 220

// State is the registry at one offset of its topic. The zero State is empty. Only Apply changes it,
// and copies are not affected by that.
type State struct {
	versions  ordered.Map[*Version] // by versionKey
	uses      ordered.Map[*Version] // by ID and versionKey
	referrers ordered.Map[*Version] // by the versionKey of a reference, and their own
	ids       ordered.Map[*Schema]
	guids     ordered.Map[*Schema] // by GUID and ID
	configs   ordered.Map[Config]  // by subject, or Global
	modes     ordered.Map[string]  // the same
	// spellings has the other forms in which a key has occurred. A deletion must cover all of them.
	spellings ordered.Map[[]string]
	// originals has, by ID, the digest of a schema that a later record of its version has replaced.
	originals ordered.Map[string]
	highestID int32
	own       int // the number of versions that are not copied

	// Bytes estimates the memory of the state.
	Bytes int64
	// Skipped counts the records that could not be understood.
	Skipped int64
}

// Schema is a schema with its ID. It exists as long as a Version has it.
type Schema struct {
	ID         int32
	GUID       GUID
	derived    bool // the record had no GUID
	Format     schemafmt.Format
	Text       string
	References []api.SchemaReference
	// Contract is nil unless another registry has stored one.
	Contract *Contract
	// identity is a cache. It comes from Text, or from the last request that had this schema.
	identity atomic.Pointer[identity]
	// equivalence and normalized are caches too, for requests without and with normalization.
	equivalence, normalized atomic.Pointer[equivalence]
}

// Contract holds the parts of a data contract, which clients interpret.
type Contract struct {
	Metadata json.RawMessage `json:"metadata,omitempty"`
	RuleSet  json.RawMessage `json:"ruleSet,omitempty"`
}

// Empty reports whether the contract is missing or has no content.
func (c *Contract) Empty() bool { return c == nil || IsEmptyJSON(c.Metadata) && IsEmptyJSON(c.RuleSet) }

// IsEmptyJSON reports whether a value is missing, null, or an object with only empty members.
func IsEmptyJSON(value json.RawMessage) bool {
	var members map[string]json.RawMessage
	if len(value) > 0 && json.Unmarshal(value, &members) != nil {
		return false
	}
	for _, member := range members {
		if text := string(member); text != "null" && text != "{}" && text != "[]" {
			return false
		}
	}
	return true
}

// Version is one version of a subject. It is immutable.
type Version struct {
	*Schema
	Subject string
	Number  int32
	Deleted bool
	copied  bool // see Record.Copied
}

// ParseVersion parses a version's number, or "latest".
func ParseVersion(text string) (int32, error) {
	if n, err := strconv.ParseInt(text, 10, 32); err == nil && (n > 0 || n == lookup.Latest) {
		return int32(n), nil
	} else if strings.EqualFold(text, "latest") {
		return lookup.Latest, nil
	}
	return 0, InvalidVersion.Errorf(`The specified version '%.40s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`, text)
}

// Len returns the number of schemas.
func (s *State) Len() int { return s.ids.Len() }

// HasOwn reports whether a version was registered in this cluster. The state may be nil.
func (s *State) HasOwn() bool { return s != nil && s.own > 0 }

// HighestID returns the highest ID that was ever used.
func (s *State) HighestID() int32 { return s.highestID }

// Reserving returns a state that gives no new schema an ID up to the given one.
func (s *State) Reserving(id int32) *State {
	if id <= s.highestID {
		return s
	}
	reserved := *s
	reserved.highestID = id
	return &reserved
}

// Largest returns the subject whose versions have the most text, and its bytes.
func (s *State) Largest() (largest string, most int64) {
	for subject, versions := range s.Subjects("", true) {
		var bytes int64
		for _, v := range versions {
			bytes += v.bytes() + int64(len(v.Text))
		}
		if bytes > most {
			largest, most = subject, bytes
		}
	}
	return largest, most
}

// ByID finds a schema, even if its versions are soft-deleted.
func (s *State) ByID(id int32) (*Schema, error) {
	if found, ok := s.ids.Get(numberKey(id)); ok {
		return found, nil
	}
	return nil, SchemaNotFound.Errorf("Schema %d not found", id)
}

// ByGUID is like ByID. If several IDs have the GUID, it returns the lowest.
func (s *State) ByGUID(guid GUID) (*Schema, error) {
	for found := range withPrefix(s.guids, string(guid[:])) {
		return found, nil
	}
	return nil, SchemaNotFound.Errorf("Schema %s not found", guid)
}

// Uses returns the versions that have the ID, including soft-deleted ones.
func (s *State) Uses(id int32) iter.Seq[*Version] { return withPrefix(s.uses, numberKey(id)) }

// Referrers returns the versions that reference v, including soft-deleted ones.
func (s *State) Referrers(v *Version) iter.Seq[*Version] {
	return withPrefix(s.referrers, versionKey(v.Subject, v.Number))
}

// Subjects returns the versions of each subject with the prefix, in order. Here and elsewhere,
// deleted includes the soft-deleted versions.
func (s *State) Subjects(prefix string, deleted bool) iter.Seq2[string, []*Version] {
	return func(yield func(string, []*Version) bool) {
		var group []*Version
		for v := range withPrefix(s.versions, prefix) {
			if len(group) > 0 && group[0].Subject != v.Subject {
				if !yield(group[0].Subject, group) {
					return
				}
				group = nil
			}
			if deleted || !v.Deleted {
				group = append(group, v)
			}
		}
		if len(group) > 0 {
			yield(group[0].Subject, group)
		}
	}
}

// Versions returns a subject's versions, oldest first. It fails only if there are none.
func (s *State) Versions(subject string, deleted bool) ([]*Version, error) {
	for name, versions := range s.Subjects(subject+"\x00", deleted) {
		if name == subject {
			return versions, nil
		}
	}
	return nil, errNoSubject(subject)
}

// Version finds a version by its number or lookup.Latest.
func (s *State) Version(subject string, number int32, deleted bool) (*Version, error) {
	if v, ok := s.versions.Get(versionKey(subject, number)); ok && (deleted || !v.Deleted) {
		return v, nil
	}
	switch versions, err := s.Versions(subject, deleted); {
	case err != nil:
		return nil, err
	case number == lookup.Latest:
		return versions[len(versions)-1], nil
	}
	return nil, errNoVersion(number)
}

// Conflicts returns the IDs that another registry has given to several schemas.
func (s *State) Conflicts() (ids []int32) {
	for _, v := range s.uses.All("") {
		if served, _ := s.ByID(v.ID); served != v.Schema && served.GUID != v.GUID {
			ids = append(ids, v.ID)
		}
	}
	return slices.Compact(ids)
}

// Redefined returns the lowest ID whose schema another writer has replaced, or 0.
func (s *State) Redefined() int32 {
	for id := range s.originals.All("") {
		return int32(binary.BigEndian.Uint32([]byte(id)))
	}
	return 0
}

// originalOf returns the entry of State.originals that applies once v is put, or "".
func (s *State) originalOf(v *Version) string {
	original, _ := s.originals.Get(numberKey(v.ID))
	if old, ok := s.versions.Get(versionKey(v.Subject, v.Number)); original == "" && ok && old.ID == v.ID && old.Text != v.Text {
		original = old.digest(old.Text).String()
	}
	if original != "" && original == v.digest(v.Text).String() {
		return ""
	}
	return original
}

// put adds or replaces a version. If its ID has another schema, the newer one is served.
func (s *State) put(v Version) {
	original := s.originalOf(&v)
	s.remove(v.Subject, v.Number)
	use := numberKey(v.ID) + versionKey(v.Subject, v.Number)
	id, key := use[:4], use[4:]
	v.Subject = key[:len(v.Subject)]
	switch known, ok := s.ids.Get(id); {
	case ok && known.GUID == v.GUID:
		v.Schema = known
	case !ok || !v.Deleted:
		s.serve(id, v.Schema)
	}
	s.Bytes += assign(&s.originals, id, original)
	s.versions, s.uses = s.versions.Put(key, &v), s.uses.Put(use, &v)
	for _, r := range v.References {
		s.referrers = s.referrers.Put(versionKey(r.Subject, r.Version)+key, &v)
	}
	s.highestID, s.Bytes = max(s.highestID, v.ID), s.Bytes+v.bytes()
	if !v.copied {
		s.own++
	}
}

func (s *State) remove(subject string, number int32) {
	key := versionKey(subject, number)
	v, ok := s.versions.Get(key)
	if !ok {
		return
	}
	id := numberKey(v.ID)
	s.versions, s.uses, s.Bytes = s.versions.Without(key), s.uses.Without(id+key), s.Bytes-v.bytes()
	if !v.copied {
		s.own--
	}
	for _, r := range v.References {
		s.referrers = s.referrers.Without(versionKey(r.Subject, r.Version) + key)
	}
	served, _ := s.ids.Get(id)
	var next *Schema
	for other := range s.Uses(v.ID) {
		if next = other.Schema; next == served {
			return
		}
	}
	s.serve(id, next)
}

// serve sets the schema of an ID, or removes the ID if the schema is nil.
func (s *State) serve(id string, schema *Schema) {
	if old, ok := s.ids.Get(id); ok {
		s.ids, s.guids = s.ids.Without(id), s.guids.Without(string(old.GUID[:])+id)
		s.Bytes -= int64(entryBytes + len(old.Text))
		s.Bytes += assign(&s.originals, id, "")
	}
	if schema != nil {
		s.ids, s.guids = s.ids.Put(id, schema), s.guids.Put(string(schema.GUID[:])+id, schema)
		s.Bytes += int64(entryBytes + len(schema.Text))
	}
}

func (v *Version) bytes() int64 {
	n := entryBytes + len(v.Subject)
	for _, r := range v.References {
		n += entryBytes + len(v.Subject) + len(r.Name) + 2*len(r.Subject)
	}
	return int64(n)
}

func numberKey(n int32) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }

// versionKey sorts by subject and then by number. No subject has a zero byte.
func versionKey(subject string, number int32) string { return subject + "\x00" + numberKey(number) }

func withPrefix[V any](m ordered.Map[V], prefix string) iter.Seq[V] {
	return func(yield func(V) bool) {
		for key, value := range m.All(prefix) {
			if !strings.HasPrefix(key, prefix) || !yield(value) {
				return
			}
		}
	}
}
