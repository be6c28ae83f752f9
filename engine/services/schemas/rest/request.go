package rest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/schemas/registry"
	"cairn/engine/services/schemas/subjects"
)

const (
	versionedType   = "application/vnd.schemaregistry.v1+json"
	unversionedType = "application/vnd.schemaregistry+json"
	jsonType        = "application/json"
)

// request is an authenticated request. The values that its path lacks are zero.
type request struct {
	*registry.Session
	http        *http.Request
	query       url.Values
	subject     string
	id, version int32
}

func (q *request) parsePath() (err error) {
	id, err := strconv.ParseInt(cmp.Or(q.http.PathValue("id"), "0"), 10, 32)
	if err != nil {
		return errStatus(http.StatusNotFound)
	}
	q.id = int32(id)
	if text := q.http.PathValue("version"); text != "" {
		q.version, err = subjects.ParseVersion(text)
	}
	return err
}

func (q *request) flag(name string) bool { return strings.EqualFold(q.query.Get(name), "true") }

// deleted reports whether the request includes soft-deleted versions.
func (q *request) deleted() bool { return q.flag("deleted") || q.flag("deletedOnly") }

// prefix returns the filter of a list. Clients name all contexts with ":*:".
func (q *request) prefix() string { return strings.TrimPrefix(q.query.Get("subjectPrefix"), ":*:") }

// page applies the parameters offset and limit. Its result is never nil.
func page[T any](q *request, all []T) []T {
	if offset, err := strconv.Atoi(q.query.Get("offset")); err == nil && offset > 0 {
		all = all[min(offset, len(all)):]
	}
	if limit, err := strconv.Atoi(q.query.Get("limit")); err == nil && limit >= 0 {
		all = all[:min(limit, len(all))]
	}
	if all == nil {
		return []T{}
	}
	return all
}

// decode reads the body, and ignores unknown members.
func (q *request) decode(into any) error {
	switch mediaType, _, _ := mime.ParseMediaType(cmp.Or(q.http.Header.Get("Content-Type"), jsonType)); mediaType {
	case versionedType, unversionedType, jsonType, "application/octet-stream":
	default:
		return errStatus(http.StatusUnsupportedMediaType)
	}
	data, err := io.ReadAll(q.http.Body)
	if err == nil {
		data, err = route.Text(data)
	}
	if err == nil {
		err = route.DecodeJSON(data, new(json.RawMessage)) // checks the syntax and the number of values
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return errUnprocessable(fmt.Sprintf("Invalid request: unexpected %.60s for %s", e.Value, cmp.Or(e.Field, "the body")))
	}
	return err
}

// schema reads a body with a schema.
func (q *request) schema() (*v1.NewSchema, *subjects.Contract, error) {
	var body struct {
		Schema     *string              `json:"schema"`
		SchemaType string               `json:"schemaType"`
		References []v1.SchemaReference `json:"references"`
		ID         int32                `json:"id"`
		Version    int32                `json:"version"`
		subjects.Contract
	}
	if err := q.decode(&body); err != nil {
		return nil, nil, err
	}
	if body.Schema == nil {
		return nil, nil, errUnprocessable(`Invalid request: the body needs the member "schema", with the schema as a string`)
	}
	return &v1.NewSchema{
		Type: body.SchemaType, Schema: *body.Schema, References: body.References, Normalize: q.flag("normalize"), ID: body.ID, Version: body.Version,
	}, &body.Contract, nil
}

// negotiate returns the response's media type for an Accept header, or "" if none is acceptable.
func negotiate(accept string) (best string) {
	bestWeight := 0.0
	for item := range strings.SplitSeq(cmp.Or(accept, "*"), ",") {
		name, parameters, _ := mime.ParseMediaType(item)
		if strings.HasPrefix(name, "*") || name == "application/*" {
			name = versionedType
		}
		weight, _ := strconv.ParseFloat(cmp.Or(parameters["q"], "1"), 64)
		if weight > bestWeight && (name == versionedType || name == unversionedType || name == jsonType) {
			best, bestWeight = name, weight
		}
	}
	return best
}

// withoutOuterSlashes accepts a final slash, and the double slash that results from a base URL with one.
func withoutOuterSlashes(r *http.Request) *http.Request {
	escaped := r.URL.EscapedPath()
	if trimmed := "/" + strings.Trim(escaped, "/"); trimmed != escaped {
		r = r.Clone(r.Context())
		r.URL.RawPath = trimmed
		r.URL.Path, _ = url.PathUnescape(trimmed) // EscapedPath is always valid
	}
	return r
}
