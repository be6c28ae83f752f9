package kafkaapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	v1 "cairn/engine/api"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
)

// RecordBatch is records to produce.
type RecordBatch struct {
	Records []NewRecord `json:"records" minItems:"1" maxItems:"10000"`
}

// NewRecord is a record to produce.
type NewRecord struct {
	Partition   *int32            `json:"partition,omitempty" minimum:"0" doc:"Default: chosen by the key, as Kafka's Java client does. Records without a key share a random partition."`
	TimestampMs *route.Int64      `json:"timestamp_ms,omitempty" doc:"Default: the cluster's time."`
	Key         *route.Bytes      `json:"key,omitempty"`
	Value       *route.Bytes      `json:"value,omitempty" doc:"Required, unless tombstone is true."`
	Tombstone   bool              `json:"tombstone,omitempty" doc:"Produce a null value, which deletes the key from a compacted topic."`
	Headers     []v1.RecordHeader `json:"headers,omitempty" maxItems:"10000"`
}

// Produced lists stored records in the order of the request.
type Produced struct {
	Records []ProducedRecord `json:"records"`
}

// ProducedRecord says where a record is stored.
type ProducedRecord struct {
	Partition   int32       `json:"partition"`
	Offset      route.Int64 `json:"offset"`
	TimestampMs route.Int64 `json:"timestamp_ms"`
}

type produceInput struct {
	TopicPath
	Body RecordBatch
}

func (s *shared) produceRecords(ctx context.Context, in *produceInput) (Produced, error) {
	list, now := make([]records.Record, len(in.Body.Records)), s.clock.Now().UnixMilli()
	for i := range in.Body.Records {
		var err error
		if list[i], err = in.Body.Records[i].decode(now); err != nil {
			return Produced{}, route.Invalid("records[%d]: %v; nothing was produced", i, err)
		}
	}
	return s.produce(ctx, in.Topic, list)
}

func (n *NewRecord) decode(now int64) (r records.Record, err error) {
	r = records.Record{Partition: records.AnyPartition, Timestamp: now}
	if n.Partition != nil {
		r.Partition = *n.Partition
	}
	if n.TimestampMs != nil {
		r.Timestamp = int64(*n.TimestampMs)
	}
	switch {
	case n.Tombstone == (n.Value != nil): // a forgotten value must not delete a key
		return r, errors.New("give either a value or tombstone")
	case r.Timestamp < 0:
		return r, fmt.Errorf("timestamp_ms %d is negative", r.Timestamp)
	}
	decode := func(b *route.Bytes) []byte {
		decoded, decodeErr := b.Decode()
		err = cmp.Or(err, decodeErr)
		return decoded
	}
	r.Key, r.Value = decode(n.Key), decode(n.Value)
	for _, h := range n.Headers {
		r.Headers = append(r.Headers, records.Header{Key: string(decode(&h.Key)), Value: decode(h.Value)})
	}
	return r, err
}

type produceValueInput struct {
	TopicPath
	Key         string `query:"key" doc:"The record's key. Default: none."`
	Partition   *int32 `query:"partition" minimum:"0" doc:"Default: chosen by the key, or at random."`
	Time        string `query:"time" doc:"The record's timestamp: milliseconds since the epoch, or RFC 3339. Default: the cluster's time."`
	ContentType string `header:"Content-Type"`
	RawBody     []byte
}

func (s *shared) produceValue(ctx context.Context, in *produceValueInput) (ProducedRecord, error) {
	now := s.clock.Now().Wall
	r := records.Record{Partition: records.AnyPartition, Timestamp: now.UnixMilli(), Value: in.RawBody}
	if in.Partition != nil {
		r.Partition = *in.Partition
	}
	if in.Key != "" {
		r.Key = []byte(in.Key)
	}
	at, err := parseTime("time", in.Time, now)
	if at != nil {
		r.Timestamp = *at
	}
	if len(r.Value) == 0 {
		err = route.Invalid("the body is empty; send the record's value as the body")
	}
	if kind, _, _ := mime.ParseMediaType(in.ContentType); err == nil && (kind == "application/json" || strings.HasSuffix(kind, "+json")) {
		r.Value, err = checkJSON(r.Value)
	}
	if err != nil {
		return ProducedRecord{}, err
	}
	produced, err := s.produce(ctx, in.Topic, []records.Record{r})
	if err != nil {
		return ProducedRecord{}, err
	}
	return produced.Records[0], nil
}

// checkJSON returns a JSON document as UTF-8 without a byte order mark, and otherwise byte for byte.
func checkJSON(body []byte) ([]byte, error) {
	const advice = "to store the bytes as they are, send them as application/octet-stream"
	body, err := route.Text(body)
	switch {
	case err != nil:
		return nil, route.Invalid("the body is not valid UTF-8, which JSON must be; %s", advice)
	case json.Valid(body):
		return body, nil
	}
	err = json.Unmarshal(body, new(json.RawMessage))
	line := 1
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		line += bytes.Count(body[:max(syntax.Offset-1, 0)], []byte("\n"))
	}
	return nil, route.Invalid("the body is not one JSON document: line %d: %v; %s", line, err, advice)
}

func (s *shared) produce(ctx context.Context, name string, list []records.Record) (Produced, error) {
	brokers, err := route.Brokers(ctx)
	if err != nil {
		return Produced{}, err
	}
	topic, err := records.OpenToProduce(ctx, brokers, name)
	if err != nil {
		return Produced{}, explainMissing(err, name)
	}
	outcomes, err := topic.Produce(ctx, s.producers, list, s.requestBytesMax)
	if err != nil {
		return Produced{}, recordsProblem(err)
	}
	out := Produced{Records: make([]ProducedRecord, len(outcomes))}
	for i, o := range outcomes {
		if o.Err != nil {
			return Produced{}, produceProblem(outcomes, o.Err)
		}
		out.Records[i] = ProducedRecord{o.Partition, route.Int64(o.Offset), route.Int64(o.Timestamp)}
	}
	return out, nil
}

// produceProblem reports which records failed. The status is that of the first failure even if other
// records are stored, because a script that only checks the status would overlook a 207.
func produceProblem(outcomes []records.Outcome, first error) error {
	p := *route.ProblemOf(first)
	if errors.Is(first, kerr.PolicyViolation) {
		p.Status = http.StatusConflict
		// The retry of a stored batch conflicts with that batch. After a 409, a writer would make the
		// same change a second time.
		if slices.ContainsFunc(outcomes, func(o records.Outcome) bool { return o.Uncertain }) {
			p.Status, p.Code = http.StatusServiceUnavailable, "possibly_stored"
			p.Message = "look for their cairn-id in the keys' histories, because an earlier attempt of this request may have caused the conflict: " + p.Message
		}
	}
	uncertain := 0
	for i, o := range outcomes {
		if o.Err == nil {
			continue
		}
		fate := "not stored: "
		if o.Uncertain {
			fate = "possibly stored: "
			uncertain++
		}
		p.Details = append(p.Details, route.ProblemDetail{Location: fmt.Sprintf("body.records[%d]", i), Message: fate + o.Err.Error()})
	}
	switch stored := len(outcomes) - len(p.Details); {
	case stored > 0:
		p.Code = "partially_produced"
		p.Message = fmt.Sprintf("stored %d of %d records; details lists the others: %s", stored, len(outcomes), p.Message)
	case uncertain > 0:
		p.Message = "no record is acknowledged, but some may be stored: " + p.Message
	default:
		p.Message = "nothing was stored: " + p.Message
	}
	if len(outcomes) == 1 {
		p.Details = nil
	}
	return &p
}
