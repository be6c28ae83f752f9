package schema

import (
	"strings"
	"time"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/schemafmt"
)

// schemaArea is the routes of the schema registry. The error for a subject, version or schema that
// does not exist matches schemafmt.ErrUnknownSchema.
var schemaArea = cli.APIArea{Feature: "schemas", Timeout: time.Minute, ResponseBytesMax: 64 << 20, Explain: explainSchema}

type missingSchema string

func (e missingSchema) Error() string { return string(e) }
func (missingSchema) Unwrap() error   { return schemafmt.ErrUnknownSchema }

func explainSchema(code, message string) error {
	switch code {
	case "subject_not_found":
		return missingSchema(strings.TrimSuffix(message, ".") + "; `cairn schema list` lists the subjects")
	case "version_not_found", "schema_not_found":
		return missingSchema(message)
	}
	return nil
}

// subjectPath returns the path of a subject.
func subjectPath(subject string) string { return "/schemas/subjects/" + cli.PathSegment(subject) }

// versionPath returns the path of a subject's version, which is a number or "latest".
func versionPath(subject, version string) string {
	return subjectPath(subject) + "/versions/" + cli.PathSegment(version)
}

// schemaPath returns the path of the schema that a record names.
func schemaPath(ref schemafmt.Ref) string {
	if ref.GUID != "" {
		return "/schemas/guids/" + cli.PathSegment(ref.GUID)
	}
	return "/schemas/ids/" + ref.String()
}
