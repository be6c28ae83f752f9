package translate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cairn/engine/api"
	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/lookup"
)

const (
	mediaType        = "application/vnd.schemaregistry.v1+json"
	requestTimeout   = 30 * time.Second
	responseBytesMax = 2 * schemafmt.TextBytesMax
	// restFactor multiplies the time that a failed request has taken. For that long, further requests
	// fail at once, so that a registry that hangs leaves most of the time to other topics.
	restFactor = 4
)

// remote is a client of the REST API of a schema registry. franz-go's client has no limit on the
// size of a response.
type remote struct {
	client              *http.Client
	url, user, password string
	explain             func(error) error // adds advice to an error of TLS
	failure             error
	failsUntil          time.Time
}

// document is a schema in a request or a response.
type document struct {
	Type       string             `json:"schemaType,omitempty"`
	Schema     string             `json:"schema"`
	References []lookup.Reference `json:"references,omitempty"`
	ID         int32              `json:"id,omitempty"`
	GUID       string             `json:"guid,omitempty"`
	Subject    string             `json:"subject,omitempty"`
	Version    int32              `json:"version,omitempty"`
	Deleted    bool               `json:"deleted,omitempty"`
}

func (r *remote) ByID(ctx context.Context, id int32) (lookup.Schema, error) {
	schema, _, err := r.schema(ctx, fmt.Sprintf("/schemas/ids/%d", id), nil)
	schema.ID = id
	return schema, err
}

func (r *remote) ByGUID(ctx context.Context, guid string) (lookup.Schema, error) {
	schema, _, err := r.schema(ctx, "/schemas/guids/"+guid, nil)
	return schema, err
}

func (r *remote) ByVersion(ctx context.Context, subject string, version int32) (lookup.Schema, lookup.Version, error) {
	name := strconv.Itoa(int(version)) + "?deleted=true"
	if version == lookup.Latest {
		name = "latest"
	}
	return r.schema(ctx, "/subjects/"+url.PathEscape(subject)+"/versions/"+name, nil)
}

func (r *remote) Uses(ctx context.Context, id int32) (versions []lookup.Version, err error) {
	err = r.call(ctx, fmt.Sprintf("/schemas/ids/%d/versions?deleted=true", id), nil, &versions)
	return versions, err
}

// Register looks the schema up first, which needs no right to write. It does so again afterwards,
// because not every registry returns the version.
func (r *remote) Register(ctx context.Context, subject string, s api.NewSchema) (lookup.Schema, lookup.Version, error) {
	schema, version, err := r.find(ctx, subject, s)
	if !errors.Is(err, lookup.ErrNotFound) {
		return schema, version, err
	}
	if schema, version, err = r.schema(ctx, "/subjects/"+url.PathEscape(subject)+"/versions", &s); err != nil {
		return schema, version, err
	}
	return r.find(ctx, subject, s)
}

func (r *remote) find(ctx context.Context, subject string, s api.NewSchema) (lookup.Schema, lookup.Version, error) {
	schema, version, err := r.schema(ctx, "/subjects/"+url.PathEscape(subject), &s)
	if err == nil && (schema.ID <= 0 || version.Version <= 0) {
		err = refusal{fmt.Errorf("the response has no schema ID or version; check %s", URLSetting)}
	}
	return schema, version, err
}

func (r *remote) schema(ctx context.Context, path string, s *api.NewSchema) (lookup.Schema, lookup.Version, error) {
	var body []byte
	if s != nil {
		body, _ = json.Marshal(document{Type: s.Type, Schema: s.Schema, References: s.References}) // it has only numbers and strings
	}
	var d document
	err := r.call(ctx, path, body, &d)
	if err == nil && len(d.References) > schemafmt.ImportsMax {
		err = refusal{fmt.Errorf("the schema has more than %d references", schemafmt.ImportsMax)}
	}
	return lookup.Schema{ID: d.ID, GUID: d.GUID, Type: cmp.Or(d.Type, string(schemafmt.Avro)), Text: d.Schema, References: d.References},
		lookup.Version{Subject: d.Subject, Version: d.Version, ID: d.ID, Deleted: d.Deleted}, err
}

// call sends a GET, or with a body a POST.
func (r *remote) call(ctx context.Context, path string, body []byte, result any) error {
	began := time.Now()
	if began.Before(r.failsUntil) {
		return r.failure
	}
	status, text, err := r.exchange(ctx, path, body)
	switch {
	case err != nil:
		err = fmt.Errorf("the schema registry is unreachable: %w", r.explain(err))
	case status != http.StatusOK:
		err = errorOf(status, text)
	case json.Unmarshal(text, result) != nil:
		err = refusal{fmt.Errorf("the response is too large, or not that of a schema registry; check %s", URLSetting)}
	}
	if err != nil && err != lookup.ErrNotFound && !errors.Is(err, ErrRefused) {
		r.failure, r.failsUntil = err, time.Now().Add(restFactor*time.Since(began))
	}
	return err
}

func (r *remote) exchange(ctx context.Context, path string, body []byte) (status int, text []byte, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if request.Header.Set("Accept", mediaType); body != nil {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", mediaType)
	}
	if r.user != "" {
		request.SetBasicAuth(r.user, r.password)
	}
	response, err := r.client.Do(request)
	if err != nil {
		return 0, nil, errors.Unwrap(err) // without the URL
	}
	defer response.Body.Close()
	text, err = io.ReadAll(io.LimitReader(response.Body, responseBytesMax))
	return response.StatusCode, text, err
}

// errorOf takes only a registry's own codes for "not found". A proxy's 404 says nothing about a schema.
func errorOf(status int, text []byte) error {
	const subjectNotFound, schemaNotFound = 40401, 40403 // 40402 is the version
	var problem struct {
		Code    int    `json:"error_code"`
		Message string `json:"message"`
	}
	_ = json.Unmarshal(text, &problem) // the status suffices
	err := fmt.Errorf("the schema registry responded with status %d: %.500q", status, cmp.Or(problem.Message, http.StatusText(status)))
	switch {
	case subjectNotFound <= problem.Code && problem.Code <= schemaNotFound:
		return lookup.ErrNotFound
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout:
		return err
	}
	return refusal{err}
}
