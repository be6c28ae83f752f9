package rest

import (
	"context"
	"slices"

	"cairn/engine/services/schemas/subjects"
)

func listSchemas(ctx context.Context, q *request) (any, error) {
	var all []*subjects.Version
	err := q.List(ctx, q.prefix(), q.deleted(), func(versions []*subjects.Version) {
		if q.flag("latestOnly") {
			versions = versions[len(versions)-1:]
		}
		all = append(all, versions...)
	})
	return page(q, all), err
}

// getSchema ignores the parameter subject, with which clients select a context.
func getSchema(ctx context.Context, q *request) (_ any, err error) {
	var v subjects.Version
	if guid := q.http.PathValue("guid"); guid != "" {
		v.Schema, err = q.ByGUID(ctx, guid)
	} else {
		v.Schema, err = q.ByID(ctx, q.id)
	}
	body, err := q.formatted(ctx, &v, err)
	if err == nil && q.flag("includeSubjects") { // an extension of Karapace
		q.id = v.ID
		body.(*schemaBody).Subjects, err = listSubjectsOfID(ctx, q)
	}
	return body, err
}

func listIDsOfGUID(ctx context.Context, q *request) (any, error) {
	c, err := q.ByGUID(ctx, q.http.PathValue("guid"))
	if err != nil {
		return nil, err
	}
	return []object{{"context": ".", "id": c.ID}}, nil
}

func listSubjectsOfID(ctx context.Context, q *request) (any, error) {
	uses, err := q.Uses(ctx, q.id, q.deleted())
	var names []string
	for _, v := range uses {
		names = append(names, v.Subject)
	}
	return page(q, slices.Compact(names)), err
}

func listVersionsOfID(ctx context.Context, q *request) (any, error) {
	uses, err := q.Uses(ctx, q.id, q.deleted())
	var all []object
	for _, v := range uses {
		all = append(all, object{"subject": v.Subject, "version": v.Number})
	}
	return page(q, all), err
}
