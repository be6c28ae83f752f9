package records

import (
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/engine/format/timefield"
)

// recordEncoder implements --schema and --key-schema.
type recordEncoder struct {
	subject, version, message, keySubject string
	defaults                              bool

	schemas    cli.Schemas
	key, value cli.SchemaEncoder // nil without the flag
	rows       bool              // the values are rows of a CSV file
	rounded    func(number, result string)
}

func addSchemaFlags(c *cobra.Command, schemas cli.Schemas) *recordEncoder {
	e, f := &recordEncoder{schemas: schemas}, c.Flags()
	f.StringVar(&e.subject, "schema", "", "encode each JSON value or CSV row with the schema of this subject; needs a running cluster, also with --dry-run")
	f.StringVar(&e.version, "schema-version", "latest", "version of the subject in --schema")
	f.StringVar(&e.message, "schema-message", "", "with --schema, the Protobuf message to encode (default: the first), or the full name of a record in an Avro union")
	f.BoolVar(&e.defaults, "schema-defaults", false, "store a field's default for an empty CSV cell or a missing column, if the field cannot be null (default: refuse the file)")
	f.StringVar(&e.keySubject, "key-schema", "", "encode each key, which is JSON or plain text, with the latest schema of this subject")
	addSchemasFrom(c)
	return e
}

// open gets the schemas that the flags name.
func (e *recordEncoder) open(c *cobra.Command) error {
	hasValue, hasKey := c.Flags().Changed("schema"), c.Flags().Changed("key-schema")
	if flag := cli.FirstSet(c, "schema-version", "schema-message", "schema-defaults", schemasFromFlag); !hasValue && flag != "" && (flag != schemasFromFlag || !hasKey) {
		return cli.Usage("--%s needs --schema", flag)
	}
	if !hasValue && !hasKey {
		return nil
	}
	noted := false
	e.rounded = func(number, result string) {
		if !noted {
			cli.Note(c, "numbers with more digits than their floating-point type are rounded, such as %.40s to %s", number, result)
		}
		noted = true
	}
	node, err := cli.ConsoleBesideKafka(c, schemasFromFlag)
	if err == nil && hasValue {
		e.value, err = e.schemas.NewEncoder(c.Context(), node, e.subject, e.version, e.message)
	}
	if err == nil && hasKey {
		e.key, err = e.schemas.NewEncoder(c.Context(), node, e.keySubject, "latest", "")
	}
	return err
}

// encode replaces a record's key and value, unless they are null. times may be nil.
func (e *recordEncoder) encode(r *kgo.Record, times *timefield.Row) (err error) {
	if e.key != nil && r.Key != nil {
		in := cli.SchemaInput{Cells: true, NoEmptyCells: json.Valid(r.Key), Times: times, Rounded: e.rounded}
		if !in.NoEmptyCells && utf8.Valid(r.Key) {
			r.Key, _ = json.Marshal(string(r.Key)) // a string always encodes
		}
		if r.Key, err = e.key.EncodeInput(r.Key, in); err != nil {
			return fmt.Errorf("the key does not fit the schema of %s: %w", e.keySubject, err)
		}
		e.schemas.DropHeader(r, true)
	}
	if e.value != nil && r.Value != nil {
		in := cli.SchemaInput{Cells: e.rows, Defaults: e.defaults, Times: times, Rounded: e.rounded}
		if r.Value, err = e.value.EncodeInput(r.Value, in); err != nil {
			return fmt.Errorf("the value does not fit the schema of %s: %w", e.subject, err)
		}
		e.schemas.DropHeader(r, false)
	}
	return nil
}

// preview is like encode, and then decodes the record as a consumer would.
func (e *recordEncoder) preview(r *kgo.Record, times *timefield.Row) error {
	err := e.encode(r, times)
	if err == nil && e.key != nil && r.Key != nil {
		r.Key, err = e.key.Preview(r.Key)
	}
	if err == nil && e.value != nil && r.Value != nil {
		r.Value, err = e.value.Preview(r.Value)
	}
	return err
}
