package schemakinds

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/schemas/subjects"
)

// newVersion ends a reference to a version that the same apply registers.
const newVersion = ":latest"

// binder gives each reference without a version the one that the file has for its subject. So a file
// means the same schemas on an old site and on a new one.
type binder struct {
	state    *subjects.State
	file     []api.SiteTable
	versions map[string]*subjects.Version // of the visited tables; nil for one that is not registered
}

// bind returns the version that has a table's schema, or nil, and the table's bound references.
func (b *binder) bind(subject string, values resource.Values) (_ *subjects.Version, references string, _ error) {
	q, err := requestOf(b.state, values)
	if b.versions[subject] = nil; err != nil {
		return nil, "", err
	}
	var items []string
	complete := true
	for i := range q.References {
		r := &q.References[i]
		item := r.Name + "=" + r.Subject
		switch v, listed := b.versionOf(r.Subject); {
		case r.Version != lookup.Latest, !listed && strings.Contains(r.Subject, ":"):
			item += fmt.Sprintf(":%d", r.Version)
		case v != nil:
			r.Version, item = v.Number, fmt.Sprintf("%s:%d", item, v.Number)
		case listed:
			complete, item = false, item+newVersion
		}
		items = append(items, item)
	}
	if complete {
		b.versions[subject] = findVersion(b.state, subject, q)
	}
	return b.versions[subject], strings.Join(items, ","), nil
}

func (b *binder) versionOf(subject string) (v *subjects.Version, listed bool) {
	i := slices.IndexFunc(b.file, func(t api.SiteTable) bool { return t.Kind == schemaKind && t.Name == subject })
	v, visited := b.versions[subject]
	if i >= 0 && !visited {
		v, _, _ = b.bind(subject, b.file[i].Values) // that table reports its own mistakes
	}
	return v, i >= 0
}
