package cli

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"cairn/engine/api/schemafmt"
)

// SchemaArea is the routes of the schema registry. The error for a subject, version or schema that
// does not exist matches schemafmt.ErrUnknownSchema.
var SchemaArea = APIArea{Feature: "schemas", Timeout: time.Minute, ResponseBytesMax: 64 << 20, Explain: explainSchema}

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

// SubjectPath returns the path of a subject.
func SubjectPath(subject string) string { return "/schemas/subjects/" + PathSegment(subject) }

// VersionPath returns the path of a subject's version, which is a number or "latest".
func VersionPath(subject, version string) string {
	return SubjectPath(subject) + "/versions/" + PathSegment(version)
}

// SchemaPath returns the path of the schema that a record names.
func SchemaPath(ref schemafmt.Ref) string {
	if ref.GUID != "" {
		return "/schemas/guids/" + PathSegment(ref.GUID)
	}
	return "/schemas/ids/" + ref.String()
}

// PathSegment escapes a name. It also escapes dots, so that . and .. reach the node's validation.
func PathSegment(name string) string {
	return strings.ReplaceAll(url.PathEscape(cmp.Or(name, " ")), ".", "%2E")
}
