package transformapi

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"
	"time"

	v1 "cairn/engine/api"
	"cairn/engine/base/limits"
	"cairn/engine/servicekit/route"
	"cairn/engine/servicekit/settings"
	"cairn/engine/services/connect"
	"cairn/engine/services/connectors/transform"
	"cairn/engine/services/connectors/transform/steps"
)

const previewRecordsDefault = 100

func (c routes) preview(ctx context.Context, in *struct{ Body v1.TransformDraft }) (v1.TransformPreview, error) {
	caller, draft := c.caller(ctx), &in.Body
	if !caller.MayRunSteps() {
		return v1.TransformPreview{}, problemOf(c.node.Enroll(ctx, caller))
	}
	values, err := c.draftSettings(ctx, caller, draft)
	if err != nil {
		return v1.TransformPreview{}, problemOf(err)
	}
	input, err := previewInput(ctx, draft, values[transform.FromSetting])
	if err != nil {
		return v1.TransformPreview{}, err
	}
	p, err := c.node.Preview(ctx, caller, c.parse(values), c.runtime.KeepsFormerDefaults(draft.Name, values), input)
	if p != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return v1.TransformPreview{}, route.Invalid("the preview has not ended within %v; give it fewer records", limits.PreviewTime)
	} else if err != nil {
		return v1.TransformPreview{}, problemOf(err)
	}
	return v1.TransformPreview{
		Read: int32(p.Read), Filtered: int32(p.Counts.Filtered), Late: int32(p.Counts.Late), Anomalies: int32(p.Counts.Anomalies), Records: outputsOf(p.Records), Errors: outputsOf(p.Errors), Truncated: p.Truncated,
		Warnings: findingsOf(p.Warnings),
	}, nil
}

func (c routes) draftSettings(ctx context.Context, caller *transform.Caller, draft *v1.TransformDraft) (map[string]string, error) {
	values := map[string]string{}
	if draft.Name != "" {
		info, err := c.runtime.Get(ctx, draft.Name)
		if err == nil && (!visible(caller, &info) || !caller.Owns(transform.CreatorIn(info.Config))) {
			err = connect.ErrNotFound
		}
		if err != nil {
			return nil, err
		}
		maps.Copy(values, info.Config)
		if !caller.Admin || c.runtime.Unmask(draft.Name, values) != nil { // the secrets of cairn.toml are not stored
			// A client certificate is useless without its key.
			maps.DeleteFunc(values, func(key, value string) bool { return value == settings.Mask || isKeyStore(key) })
		}
	}
	if draft.Steps != "" || draft.JQ != "" {
		values[transform.StepsSetting], values[transform.JQSetting] = draft.Steps, draft.JQ
	}
	values[transform.FromSetting] = cmp.Or(draft.From, values[transform.FromSetting])
	return values, nil
}

func isKeyStore(setting string) bool { return strings.HasPrefix(setting, "ssl.keystore.") }

func previewInput(ctx context.Context, draft *v1.TransformDraft, from string) (input []transform.Sample, err error) {
	if draft.Records == nil {
		if from == "" {
			return nil, route.Invalid("the request needs records, or a topic in from")
		}
		client, err := route.KafkaClient(ctx)
		if err != nil {
			return nil, err
		}
		return transform.Recent(ctx, client, from, int(cmp.Or(draft.Limit, previewRecordsDefault)))
	}
	size, now := 0, route.Int64(time.Now().UnixMilli())
	decode := func(b *route.Bytes) []byte {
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
		return nil, route.Errorf(http.StatusRequestEntityTooLarge, "too_large", "the records have %d bytes, and a preview takes %d", size, limits.PreviewBytesMax)
	}
	return input, err
}

func outputsOf(samples []transform.Sample) []v1.TransformOutput {
	list := make([]v1.TransformOutput, len(samples))
	for i := range samples {
		s := &samples[i]
		list[i] = v1.TransformOutput{Topic: s.Topic, Reason: s.Reason, Key: route.NewBytes(s.Key), Value: route.NewBytes(s.Value), Headers: []v1.TransformHeader{}, TimestampMs: route.Int64(s.Time), Partition: s.Partition, Offset: route.Int64(s.Offset)}
		for _, h := range s.Headers {
			list[i].Headers = append(list[i].Headers, v1.TransformHeader{Key: h.Key, Value: route.NewBytes(h.Value)})
		}
	}
	return list
}
