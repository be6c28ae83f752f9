package rest

import (
	"bytes"
	"context"
	"io"
	"strings"

	v1 "cairn/engine/api"
	"cairn/engine/format/schemafmt"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/schemas/subjects"
)

// object is a JSON object of a response.
type object = map[string]any

// rawText is a body that is sent as it is.
type rawText string

// schemaBody describes a schema or a version. A missing type means Avro.
type schemaBody struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int32                `json:"version,omitempty"`
	ID         *int32               `json:"id,omitempty"`
	GUID       string               `json:"guid"`
	Type       schemafmt.Format     `json:"schemaType,omitempty"`
	References []v1.SchemaReference `json:"references,omitempty"`
	Schema     string               `json:"schema"`
	Deleted    bool                 `json:"deleted,omitempty"`
	MaxID      int32                `json:"maxId,omitempty"`
	Subjects   any                  `json:"subjects,omitempty"`
	*subjects.Contract
}

func bodyOf(v *subjects.Version) *schemaBody {
	body := &schemaBody{Subject: v.Subject, Version: v.Number, GUID: v.GUID.String(), References: v.References, Schema: v.Text, Deleted: v.Deleted, Contract: v.Contract}
	if v.Subject != "" {
		body.ID = &v.ID
	}
	if v.Format != schemafmt.Avro {
		body.Type = v.Format
	}
	return body
}

// formatted is like bodyOf, and applies the parameters format and fetchMaxId.
func (q *request) formatted(ctx context.Context, v *subjects.Version, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	body := bodyOf(v)
	body.Subject = q.subject // a mirror may store it under another name
	if q.flag("fetchMaxId") {
		body.MaxID = q.State.HighestID()
	}
	if v.Format == schemafmt.Protobuf && q.query.Get("format") == "serialized" {
		body.Schema, err = q.Serialized(ctx, v.Schema)
	} else if v.HasIndexedMaps() && strings.Contains(q.http.UserAgent(), "Java/") {
		// Only Java needs entry messages. Go's client refuses them, and KafkaJS reads the map as a list.
		body.Schema, err = q.TextWithEntries(ctx, v.Schema)
	}
	return body, err
}

// textOf reduces a handler's schemaBody to the schema itself.
func textOf(h handler) handler {
	return func(ctx context.Context, q *request) (any, error) {
		body, err := h(ctx, q)
		if err != nil {
			return nil, err
		}
		return rawText(body.(*schemaBody).Schema), nil
	}
}

func writeBody(w io.Writer, body any) error {
	switch body := body.(type) {
	case rawText:
		_, err := io.WriteString(w, string(body))
		return err
	case []*subjects.Version:
		return writeVersions(w, body)
	}
	line, err := route.Line(body)
	if err == nil {
		_, err = w.Write(bytes.TrimSuffix(line, []byte("\n")))
	}
	return err
}

// writeVersions encodes one schema at a time, because the list may have all of them.
func writeVersions(w io.Writer, versions []*subjects.Version) error {
	_, _ = io.WriteString(w, "[") // after a failure, the next write fails too
	for i, v := range versions {
		if i > 0 {
			_, _ = io.WriteString(w, ",")
		}
		if err := writeBody(w, bodyOf(v)); err != nil {
			return err
		}
	}
	return writeBody(w, rawText("]"))
}
