package schemakinds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cairn/engine/api"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/resource"
	"cairn/engine/services/schemas/subjects"
)

// planner collects the records for one table. Tables are applied in the order of their names, so it
// includes those of the tables on which this one depends.
type planner struct {
	state   subjects.State // with the records applied
	records []subjects.Record
	tables  map[string]resource.Values
	visited map[string]bool
}

func plan(ctx context.Context, state *subjects.State, run *resource.Run, c *resource.Change) ([]subjects.Record, error) {
	p := planner{state: *state, tables: run.After[schemaKind], visited: map[string]bool{}}
	err := p.setLevel(subjects.Global, run.After[registryKind][""][levelKey])
	switch {
	case err != nil || c.Kind.Name == registryKind:
	case c.Want == nil:
		_, records, refusal := p.state.DeleteSubject(c.Name, false)
		err = p.add(records, refusal)
	default:
		err = p.put(ctx, c.Name)
	}
	return p.records, err
}

func (p *planner) put(ctx context.Context, subject string) error {
	values := p.tables[subject]
	if values == nil || p.visited[subject] {
		return nil
	}
	p.visited[subject] = true
	q, err := requestOf(&p.state, values)
	if err != nil {
		return subjects.InvalidSchema.Errorf("%v", err)
	}
	follows := strings.Contains(values[referencesKey]+",", newVersion+",")
	if err := p.setLevel(subject, values[levelKey]); err != nil || !follows && findVersion(&p.state, subject, q) != nil {
		return err
	}
	for _, r := range q.References {
		if err := p.put(ctx, r.Subject); err != nil {
			return fmt.Errorf("subject %s: %w", r.Subject, err)
		}
	}
	_, records, err := p.state.Register(ctx, subject, q)
	return p.add(records, err)
}

func (p *planner) setLevel(subject, level string) error {
	if own, _ := p.state.Own(subject); own.Level == level {
		return nil
	}
	return p.add(p.state.Configure(subject, subjects.Change{SchemaSettings: api.SchemaSettings{Compatibility: cmp.Or(level, api.SchemaDefault)}}))
}

func (p *planner) add(records []subjects.Record, err error) error {
	for _, r := range records {
		p.records, err = append(p.records, r), cmp.Or(err, p.state.Apply(r))
	}
	return err
}

// findVersion returns a version that has the schema, or nil. A reference without a version matches any.
func findVersion(state *subjects.State, subject string, q *api.NewSchema) *subjects.Version {
	versions, _ := state.Versions(subject, false)
	var tried []api.SchemaReference
	for i, v := range versions {
		pinned := *q
		pinned.References = slices.Clone(q.References)
		for j, r := range pinned.References {
			at := slices.IndexFunc(v.References, func(have api.SchemaReference) bool { return have.Name == r.Name && have.Subject == r.Subject })
			if at >= 0 && r.Version == lookup.Latest {
				pinned.References[j] = v.References[at]
			}
		}
		if i > 0 && slices.Equal(tried, pinned.References) {
			continue
		}
		if found, _ := state.Find(subject, &pinned, false); found != nil {
			return found
		}
		tried = pinned.References
	}
	return nil
}
