package subjects

import (
	"cmp"
	"fmt"
	"slices"

	"cairn/engine/servicekit/lookup"
)

// DeleteVersion plans the deletion of a version, and returns its number. Only a soft-deleted version
// can be deleted permanently.
func (s *State) DeleteVersion(subject string, number int32, permanent bool) ([]int32, []Record, error) {
	v, err := s.Version(subject, number, permanent || number != lookup.Latest)
	switch {
	case err != nil:
		return nil, nil, err
	case permanent && !v.Deleted:
		return nil, nil, VersionNotDeleted.Errorf("Subject '%s' Version %d was not deleted first before being permanently deleted", subject, v.Number)
	case !permanent && v.Deleted:
		return nil, nil, VersionDeleted.Errorf("Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", subject, v.Number)
	}
	return s.planDeletion([]*Version{v}, permanent, (&Version{Schema: v.Schema, Subject: subject, Number: v.Number, Deleted: true}).record())
}

// DeleteSubject is like DeleteVersion for all versions.
func (s *State) DeleteSubject(subject string, permanent bool) ([]int32, []Record, error) {
	all, err := s.Versions(subject, true)
	live, _ := s.Versions(subject, false)
	switch {
	case err != nil:
		return nil, nil, err
	case permanent && live != nil:
		return nil, nil, SubjectNotDeleted.Errorf("Subject '%s' was not deleted first before being permanently deleted", subject)
	case permanent:
		return s.planDeletion(all, true, Record{})
	case live == nil:
		return nil, nil, SubjectDeleted.Errorf("Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject)
	}
	// Compaction drops the subject's earlier deletion, so this one must cover those versions too.
	return s.planDeletion(live, false, newRecord(deleteRecord, subject, recordValue{Subject: subject, Version: all[len(all)-1].Number}))
}

// planDeletion deletes versions of one subject: permanently, or else by the given record.
func (s *State) planDeletion(versions []*Version, permanent bool, soft Record) (numbers []int32, _ []Record, err error) {
	subject := versions[0].Subject
	for _, v := range versions {
		numbers, err = append(numbers, v.Number), cmp.Or(err, s.checkUnreferenced(v, versions))
	}
	if err = cmp.Or(s.checkWritable(subject), err); err != nil {
		return nil, nil, err
	}
	if !permanent {
		return numbers, []Record{soft}, nil
	}
	// Records with a deleted ID may still exist, so no other schema may get that ID.
	records := []Record{s.HighestIDRecord()}
	for _, v := range versions {
		records = append(records, s.tombstones(schemaRecord, subject, v.Number)...)
	}
	if all, _ := s.Versions(subject, true); len(all) == len(versions) {
		records = slices.Concat(records, s.tombstones(deleteRecord, subject, 0), s.configRecords(subject, Config{}), s.modeRecords(subject, ""))
	}
	return numbers, records, nil
}

// checkUnreferenced also counts soft-deleted referrers, whose records must stay readable.
func (s *State) checkUnreferenced(v *Version, except []*Version) error {
	for referrer := range s.Referrers(v) {
		if !slices.Contains(except, referrer) {
			return &Error{Code: Referenced, Referrer: referrer,
				Message: fmt.Sprintf("One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.", v.Subject, v.Number)}
		}
	}
	return nil
}
