package rest

import (
	"context"
	"slices"

	"cairn/engine/format/schemafmt"
	"cairn/engine/services/schemas/registry"
	"cairn/engine/services/schemas/subjects"
)

func listSubjects(ctx context.Context, q *request) (any, error) {
	var names []string
	err := q.List(ctx, q.prefix(), q.deleted(), func(versions []*subjects.Version) {
		if !q.flag("deletedOnly") || !slices.ContainsFunc(versions, func(v *subjects.Version) bool { return !v.Deleted }) {
			names = append(names, versions[0].Subject)
		}
	})
	return page(q, names), err
}

func listVersions(ctx context.Context, q *request) (any, error) {
	versions, err := q.Versions(ctx, q.subject, q.deleted())
	var numbers []int32
	for _, v := range versions {
		if v.Deleted || !q.flag("deletedOnly") {
			numbers = append(numbers, v.Number)
		}
	}
	return page(q, numbers), err
}

func getVersion(ctx context.Context, q *request) (any, error) {
	v, err := q.Version(ctx, q.subject, q.version, q.deleted())
	return q.formatted(ctx, v, err)
}

func listReferrers(ctx context.Context, q *request) (any, error) {
	v, err := q.Version(ctx, q.subject, q.version, q.version > 0)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for referrer := range q.State.Referrers(v) {
		ids = append(ids, referrer.ID)
	}
	slices.Sort(ids)
	return page(q, slices.Compact(ids)), nil
}

func findVersion(ctx context.Context, q *request) (any, error) {
	schema, _, err := q.schema()
	if err != nil {
		return nil, err
	}
	v, err := q.Find(ctx, q.subject, schema, q.deleted())
	return q.formatted(ctx, v, err)
}

func register(ctx context.Context, q *request) (any, error) {
	schema, contract, err := q.schema()
	if err != nil {
		return nil, err
	}
	if !contract.Empty() { // dropping a rule could leave a field unencrypted
		return nil, subjects.InvalidSchema.Errorf("Data contracts are not supported: remove metadata and ruleSet")
	}
	v, err := q.Register(ctx, q.subject, schema)
	body, err := q.formatted(ctx, v, err)
	if err == nil && v.Format == schemafmt.Protobuf && q.query.Get("format") == "" {
		// Clients cache the response as the ID's schema, and can parse only the form that they sent.
		body.(*schemaBody).Schema = schema.Schema
	}
	return body, err
}

func deleteVersions(ctx context.Context, q *request) (any, error) {
	numbers, err := q.Delete(ctx, q.subject, q.version, q.flag("permanent"))
	if err != nil || q.version == registry.AllVersions {
		return numbers, err
	}
	return numbers[0], nil
}

func checkCompatibility(ctx context.Context, q *request) (any, error) {
	schema, _, err := q.schema()
	if err != nil {
		return nil, err
	}
	reasons, err := q.Check(ctx, q.subject, q.version, schema)
	body := object{"is_compatible": reasons == nil}
	if reasons != nil || q.flag("verbose") {
		body["messages"] = append([]string{}, reasons...)
	}
	return body, err
}
