package services

import (
	"context"
	"errors"

	"cairn/engine/control/metastore"
	"cairn/engine/ensemble"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/format/recordfmt"
	"cairn/engine/format/summaryfmt"
	"cairn/engine/servicekit/lookup"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/storage/backup/objects"
	"cairn/platform/vfs"
)

// Offers returns what the services offer without being open.
func Offers(list []service.Entry) (all offer.Set) {
	for _, entry := range list {
		all = append(all, entry.Offers...)
	}
	return all
}

// Check runs each service's service.Check.
func Check(cfg service.Config, kafka bool) (warnings []string, err error) {
	offers := Offers(List())
	for _, check := range offer.All[service.Check](offers) {
		found, failure := check(&cfg, kafka, offers)
		warnings, err = append(warnings, found...), errors.Join(err, failure)
	}
	return warnings, err
}

// UnusedTopic returns the topic that a standalone node's services have created by themselves and never
// used, or "".
func UnusedTopic(e *ensemble.Ensemble, fs vfs.FS, data string) string {
	if unused := offer.Find[service.UnusedTopic](Offers(List())); unused != nil {
		return unused(metastore.New(e).View, fs, data)
	}
	return ""
}

// Advance implements ensemble.Deps.Advance for the broker and all services.
func Advance(t *znode.Tree, gap int32) []jute.Op {
	ops := metastore.AdvanceIn(t, gap)
	for _, recovered := range offer.All[service.AfterRecovery](Offers(List())) {
		ops = append(ops, recovered(t)...)
	}
	return ops
}

// CompileJQ compiles an expression as a transform's jq step does. The program runs in the calling
// process, without limits on its time and memory. An error completes "the expression …".
func CompileJQ(expr string) (recordfmt.Program, error) {
	compile := offer.Find[service.CompileJQ](Offers(List()))
	if compile == nil {
		return nil, errors.New("cannot run, because this build has no transforms")
	}
	return compile(expr)
}

// OpenBucket returns a client for a bucket with backups. It sends no request.
func OpenBucket(cfg objects.BucketConfig) (objects.Store, error) {
	open := offer.Find[objects.OpenBucket](Offers(List()))
	if open == nil {
		return nil, errors.New("this build has no connectors, and so no client for buckets")
	}
	return open(cfg)
}

// Summarize implements service.Summarize.
func Summarize(ctx context.Context, of service.StoredSummary, send func(*summaryfmt.SummaryEvent) error) error {
	summarize := offer.Find[service.Summarize](Offers(List()))
	if summarize == nil {
		return errors.New("this build has no Kafka API, and so no summaries")
	}
	return summarize(ctx, of, send)
}

// StoredSchemas implements lookup.FromRecords. A build without the registry finds no schemas.
func StoredSchemas(read func(visit func(key, value []byte)) error) lookup.Reader {
	if from := offer.Find[lookup.FromRecords](Offers(List())); from != nil {
		return from(read)
	}
	return lookup.None{}
}
