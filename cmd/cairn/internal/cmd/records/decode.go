package records

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/engine/api/schemafmt"
)

const (
	schemasFromFlag = "schemas-from"
	decodeHelp      = "print Avro, Protobuf and JSON Schema records as JSON, with the schemas in the cluster's registry"
	// lookupInterval is how often a schema that was not found is requested again.
	lookupInterval = time.Second
)

var errUndecodable = errors.New("cannot decode")

func addSchemasFrom(c *cobra.Command) {
	c.Flags().String(schemasFromFlag, "", "host:port of the HTTP API that serves the schemas (default: that of the cluster)")
}

// recordDecoder implements --decode.
type recordDecoder struct {
	c       *cobra.Command
	node    *cli.ConsoleClient
	decoder *schemafmt.Decoder
	retried time.Time
	// failure is set if the registry is unavailable. The command then ends, so that a group does not
	// commit records that could have been decoded.
	failure error
	// needKey and needValue make decode return errUndecodable instead of that part's raw bytes.
	needKey, needValue bool
}

func newRecordDecoder(c *cobra.Command, node *cli.ConsoleClient) *recordDecoder {
	d := &recordDecoder{c: c, node: node}
	d.decoder = schemafmt.NewDecoder(d.lookup)
	return d
}

// decoderOf returns the decoder of a Kafka command, or nil without --decode.
func decoderOf(c *cobra.Command) (*recordDecoder, error) {
	if decode, _ := c.Flags().GetBool("decode"); decode {
		node, err := cli.ConsoleBesideKafka(c, schemasFromFlag)
		return newRecordDecoder(c, node), err
	}
	if c.Flags().Changed(schemasFromFlag) {
		return nil, cli.Usage("--%s needs --decode", schemasFromFlag)
	}
	return nil, nil
}

func (d *recordDecoder) lookup(ref schemafmt.Ref) (schemafmt.Source, error) {
	var s api.Schema
	err := cli.SchemaArea.Call(d.c.Context(), d.node, http.MethodGet, cli.SchemaPath(ref), nil, &s)
	problem, responded := errors.AsType[*api.Problem](err)
	switch {
	case errors.Is(err, schemafmt.ErrUnknownSchema):
		err = schemafmt.ErrUnknownSchema
	case err != nil && (!responded || problem.Status != http.StatusForbidden):
		d.failure = fmt.Errorf("get schema %s: %w", ref, err)
	}
	return schemafmt.NewSource(s.Type, s.Schema, s.Imports), err
}

// decode returns a copy of a record with JSON for its key and value. A part that cannot be decoded
// keeps its bytes, and the reason goes to standard error, unless the part is needed.
func (d *recordDecoder) decode(stored *kgo.Record) (*kgo.Record, error) {
	if time.Since(d.retried) >= lookupInterval {
		d.decoder.Retry()
		d.retried = time.Now()
	}
	r := *stored
	var key, value *api.RecordSchema
	r.Key, key = d.decoder.ShowKey(r.Key, schemafmt.FindHeader(r.Headers, schemafmt.KeyHeader))
	r.Value, value = d.decoder.ShowValue(r.Value, schemafmt.FindHeader(r.Headers, schemafmt.ValueHeader))
	switch {
	case d.failure != nil:
		return nil, d.failure
	case d.needKey && key != nil && key.Error != "":
		return nil, fmt.Errorf("%w the key: %s", errUndecodable, cli.OneLine(key.Error))
	case d.needValue && value != nil && value.Error != "":
		return nil, fmt.Errorf("%w the value: %s", errUndecodable, cli.OneLine(value.Error))
	}
	d.settle(&r, "key", schemafmt.KeyHeader, key)
	d.settle(&r, "value", schemafmt.ValueHeader, value)
	return &r, nil
}

func (d *recordDecoder) settle(r *kgo.Record, part, header string, schema *api.RecordSchema) {
	switch {
	case schema == nil:
	case schema.Error != "":
		cli.Note(d.c, "cannot decode the %s at offset %d of %s-%d: %s", part, r.Offset, r.Topic, r.Partition, cli.OneLine(schema.Error))
	default:
		dropHeader(r, header)
	}
}

// dropHeader removes a schema header that no longer describes the record.
func dropHeader(r *kgo.Record, name string) {
	r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h kgo.RecordHeader) bool { return h.Key == name })
}
