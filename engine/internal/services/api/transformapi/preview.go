package transformapi

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"
	"time"

	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/connect"
	"cairn/engine/internal/services/connect/task"
	"cairn/engine/internal/services/transform"
	"cairn/engine/internal/services/transform/steps"
	"cairn/engine/limits"
)

const previewRecordsDefault = 100

// TransformDraft is the body of a request for a preview.
type TransformDraft struct {
	Name    string           `json:"name,omitempty" doc:"The transform whose steps and input apply, unless the request has others."`
	Steps   string           `json:"steps,omitempty"`
	JQ      string           `json:"jq,omitempty"`
	From    string           `json:"from,omitempty" doc:"The topic whose newest records are the input, unless the request has records."`
	Limit   int32            `json:"limit,omitempty" minimum:"1" maximum:"10000" doc:"The number of records to read from the topic. The default is 100."`
	Records []TransformInput `json:"records,omitempty" maxItems:"10000"`
}

// TransformInput is a record that a preview reads.
type TransformInput struct {
	Key         *api.Bytes        `json:"key,omitempty"`
	Value       *api.Bytes        `json:"value,omitempty"`
	Headers     []TransformHeader `json:"headers,omitempty"`
	TimestampMs *api.Int64        `json:"timestamp_ms,omitempty" doc:"The default is the current time."`
}

// TransformHeader is a header of a record.
type TransformHeader struct {
	Key   string     `json:"key"`
	Value *api.Bytes `json:"value,omitempty"`
}

// TransformPreview is what steps make of some records.
type TransformPreview struct {
	Read      int32              `json:"read"`
	Filtered  int32              `json:"filtered"`
	Late      int32              `json:"late"`
	Anomalies int32              `json:"anomalies"`
	Records   []TransformOutput  `json:"records"`
	Errors    []TransformOutput  `json:"errors" doc:"The records that would be dead letters."`
	Truncated bool               `json:"truncated" doc:"The output has reached a limit, or a record has exceeded the limits of the child process."`
	Warnings  []TransformFinding `json:"warnings" doc:"The findings that a transform would have after these records."`
}

// TransformOutput is a record that a preview has produced, or that has failed.
type TransformOutput struct {
	Topic       string            `json:"topic,omitempty" doc:"It is absent for the default output."`
	Reason      string            `json:"reason,omitempty" doc:"Why the record has failed."`
	Key         *api.Bytes        `json:"key,omitempty"`
	Value       *api.Bytes        `json:"value,omitempty"`
	Headers     []TransformHeader `json:"headers"`
	TimestampMs api.Int64         `json:"timestamp_ms"`
	Partition   int32             `json:"partition" doc:"The partition of the input."`
	Offset      api.Int64         `json:"offset" doc:"The offset of the input record, or its index in the request. It is -1 for a window that was closed at the end."`
}

func (c routes) preview(ctx context.Context, in *struct{ Body TransformDraft }) (TransformPreview, error) {
	caller, draft := c.caller(ctx), &in.Body
	if caller.User == "" && !caller.Admin {
		return TransformPreview{}, problemOf(c.node.Enroll(ctx, caller))
	}
	settings, err := c.draftSettings(ctx, caller, draft)
	if err != nil {
		return TransformPreview{}, problemOf(err)
	}
	input, err := previewInput(ctx, draft, settings[transform.FromSetting])
	if err != nil {
		return TransformPreview{}, err
	}
	p, err := c.node.Preview(ctx, caller, c.parse(settings), input)
	if p != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return TransformPreview{}, api.Invalid("the preview has not ended within %v; give it fewer records", limits.PreviewTime)
	} else if err != nil {
		return TransformPreview{}, problemOf(err)
	}
	return TransformPreview{
		int32(p.Read), int32(p.Counts.Filtered), int32(p.Counts.Late), int32(p.Counts.Anomalies), outputsOf(p.Records), outputsOf(p.Errors), p.Truncated,
		findingsOf(p.Warnings),
	}, nil
}

func (c routes) draftSettings(ctx context.Context, caller *transform.Caller, draft *TransformDraft) (map[string]string, error) {
	settings := map[string]string{}
	if draft.Name != "" {
		info, err := c.runtime.Get(ctx, draft.Name)
		if err == nil && (!visible(caller, &info) || !caller.Owns(transform.CreatorIn(info.Config))) {
			err = connect.ErrNotFound
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(settings, info.Config)
		if !caller.Admin || c.runtime.Unmask(draft.Name, settings) != nil { // the secrets of cairn.toml are not stored
			// A client certificate is useless without its key.
			maps.DeleteFunc(settings, func(key, value string) bool { return value == task.Mask || isKeyStore(key) })
		}
	}
	if draft.Steps != "" || draft.JQ != "" {
		settings[transform.StepsSetting], settings[transform.JQSetting] = draft.Steps, draft.JQ
	}
	settings[transform.FromSetting] = cmp.Or(draft.From, settings[transform.FromSetting])
	return settings, nil
}

func isKeyStore(setting string) bool { return strings.HasPrefix(setting, "ssl.keystore.") }

func previewInput(ctx context.Context, draft *TransformDraft, from string) (input []transform.Sample, err error) {
	if draft.Records == nil {
		if from == "" {
			return nil, api.Invalid("the request needs records, or a topic in from")
		}
		client, err := api.KafkaClient(ctx)
		if err != nil {
			return nil, err
		}
		return transform.Recent(ctx, client, from, int(cmp.Or(draft.Limit, previewRecordsDefault)))
	}
	size, now := 0, api.Int64(time.Now().UnixMilli())
	decode := func(b *api.Bytes) []byte {
		data, failure := b.Decode()
		size, err = size+len(data), cmp.Or(err, failure)
		return data
	}
	for i, r := range draft.Records {
		record := steps.Record{Key: decode(r.Key), Value: decode(r.Value), Time: int64(*cmp.Or(r.TimestampMs, &now)), Offset: int64(i)}
		for _, h := range r.Headers {
			record.Headers, size = append(record.Headers, steps.Header{Key: h.Key, Value: decode(h.Value)}), size+len(h.Key)
		}
		input = append(input, transform.Sample{Record: record})
	}
	if size > limits.PreviewBytesMax {
		return nil, api.Errorf(http.StatusRequestEntityTooLarge, "too_large", "the records have %d bytes, and a preview takes %d", size, limits.PreviewBytesMax)
	}
	return input, err
}

func outputsOf(samples []transform.Sample) []TransformOutput {
	list := make([]TransformOutput, len(samples))
	for i := range samples {
		s := &samples[i]
		list[i] = TransformOutput{s.Topic, s.Reason, api.NewBytes(s.Key), api.NewBytes(s.Value), []TransformHeader{}, api.Int64(s.Time), s.Partition, api.Int64(s.Offset)}
		for _, h := range s.Headers {
			list[i].Headers = append(list[i].Headers, TransformHeader{h.Key, api.NewBytes(h.Value)})
		}
	}
	return list
}
