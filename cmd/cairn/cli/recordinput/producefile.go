package recordinput

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/cli/recordfile"
)

const (
	// progressFromBytes is the size from which a file is large enough to show progress.
	progressFromBytes = 4 << 20
	// ballastBytes is the size of InputFile.ballast.
	ballastBytes = 8 << 20
	// BatchBytesDefault is the size limit of a batch if the topic's own limit is unknown.
	BatchBytesDefault = 1 << 20
)

// InputFile is the file of produce --file.
type InputFile struct {
	*recordfile.File
	Name   string // for messages
	handle *os.File
	size   int64
	// recordBytes and LargestBatch are the total size of the records, and that of the largest alone in a
	// batch. Check sets them.
	recordBytes, LargestBatch int64
	// ballast is never used. Parsing makes much garbage beside a tiny live heap, which would be
	// collected every few megabytes. Check frees the ballast before the producer fills its buffers.
	ballast []byte
	checked *spool // nil before Check
}

// OpenInput opens --file, and detects its format.
func OpenInput(c *cobra.Command, flags *RecordFlags) (_ *InputFile, err error) {
	in := &InputFile{Name: flags.File, ballast: make([]byte, ballastBytes)}
	if flags.File == "-" {
		in.Name = "standard input"
		in.handle, in.size, err = cli.Spool(c.InOrStdin())
	} else {
		in.handle, in.size, err = openSeekable(flags.File)
	}
	if err != nil {
		return nil, fmt.Errorf("--file: %w", err)
	}
	if in.File, err = recordfile.Open(flags.File, in.handle, in.size, flags.Options); err != nil {
		err = in.Rejected(err)
	} else {
		err = flags.checkFormat(in.Format)
	}
	if err != nil {
		in.Close()
		return nil, err
	}
	for _, text := range in.Notes {
		cli.Note(c, "%s: %s", in.Name, text)
	}
	return in, nil
}

// Close closes the file.
func (in *InputFile) Close() {
	_ = in.handle.Close() // read-only or temporary
	if in.checked != nil && in.checked.file != nil {
		_ = in.checked.file.Close() // temporary
	}
}

// Rejected describes an error that was found before any record was produced.
func (in *InputFile) Rejected(err error) error {
	if errors.As(err, new(*recordfile.Error)) {
		return fmt.Errorf("%s, %w (nothing was produced)", in.Name, err)
	}
	return fmt.Errorf("%s: %w (nothing was produced)", in.Name, err)
}

// openSeekable opens a file so that it can be read several times.
func openSeekable(name string) (*os.File, int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().IsRegular() && info.Size() > 0 { // files in /proc have no size
		return f, info.Size(), nil
	}
	defer func() { _ = f.Close() }() // read-only
	if err != nil {
		return nil, 0, err
	}
	if info.IsDir() {
		return nil, 0, fmt.Errorf("%s is a directory", name)
	}
	return cli.Spool(f)
}

// EachEncoded calls yield for every record as flags.Encoded returns it, and stops at the first error.
// It shows the progress of a large file.
func (in *InputFile) EachEncoded(c *cobra.Command, activity string, flags *RecordFlags, yield func(*kgo.Record) error) error {
	return in.withProgress(c, activity, func(progress func(int64)) error {
		if in.checked != nil && !in.checked.dropped {
			return in.checked.each(func(fraction float64) { progress(int64(fraction * float64(in.size))) }, yield)
		}
		return in.Each(progress, flags.Encoding(yield))
	})
}

// withProgress calls read with a function that takes the number of the file's bytes read so far.
func (in *InputFile) withProgress(c *cobra.Command, activity string, read func(progress func(int64)) error) error {
	if in.size < progressFromBytes {
		return read(func(int64) {})
	}
	meter := cli.NewProgressMeter(c, activity)
	err := read(func(bytes int64) { meter.Update(bytes, float64(bytes)/float64(in.size)) })
	meter.Finish(err)
	return err
}

// Check reads the whole file, and returns an error if the topic would reject one of the records.
// It shows each record to times, unless that is nil.
func (in *InputFile) Check(c *cobra.Command, flags *RecordFlags, topic topicLimits, times *TimeCheck) error {
	var records int
	var highest int32 // partition
	in.checked = new(spool)
	check := func(r recordfile.Record) error {
		records++
		record, err := flags.Encoded(r)
		if err != nil {
			return err
		}
		highest = max(highest, record.Partition)
		in.recordBytes += int64(len(record.Key) + len(record.Value))
		in.LargestBatch = max(in.LargestBatch, int64(batchSize(record)))
		if cause := topic.objection(record); cause != "" {
			return &recordfile.Error{Line: r.Line, Cause: cause}
		}
		in.checked.add(record)
		return times.Observe(r)
	}
	err := in.withProgress(c, "Checking", func(progress func(int64)) error { return in.Each(progress, check) })
	in.ballast = nil
	switch fix := "or use --repartition"; {
	case err != nil:
	case records == 0:
		cli.Note(c, "%s has no records", in.Name)
	case flags.Partition >= 0 && topic.partitions > 0 && int(highest) >= topic.partitions:
		err = fmt.Errorf("--partition %d: topic %s has only %s", highest, topic.name, cli.Count(topic.partitions, "partition"))
	case flags.Partition >= 0 || int(highest) < max(topic.partitions, 1):
	case topic.missing:
		err = fmt.Errorf("the records need %d partitions: run `cairn topic create %s --partitions %[1]d` first, %[3]s", int64(highest)+1, topic.name, fix)
	default:
		err = fmt.Errorf("the records need %d partitions, but topic %s has %d: run `cairn topic alter %[2]s --partitions %[1]d`, %[4]s",
			int64(highest)+1, topic.name, topic.partitions, fix)
	}
	if err == nil {
		err = times.Settle(c.Context())
	}
	if err != nil {
		return in.Rejected(err)
	}
	return nil
}

// TimedBatchBytes returns the size of the batches for a checked file whose records have their own
// times. A reader of a period fetches whole batches, so each should hold a small part of the file's time.
// Each batch also waits for a flush, and a smaller one than batchBytesMin would save a reader little.
func (in *InputFile) TimedBatchBytes(topic topicLimits) int32 {
	const batchBytesMin, batchesPerPartition = 128 << 10, 512
	share := in.recordBytes / batchesPerPartition / int64(max(topic.partitions, 1))
	return int32(min(max(share, batchBytesMin, in.LargestBatch), int64(topic.BatchBytes)))
}

// topicLimits are the properties of a topic that can make it reject a record.
type topicLimits struct {
	name string
	// missing means that the topic does not exist. The other fields then describe what it would get.
	missing    bool
	partitions int               // 0 if unknown
	settings   map[string]string // empty if the user is not authorized to read them
	BatchBytes int32
	compacted  bool
}

// DescribeLimits returns a topic's limits, and does not create the topic. It assumes the default
// settings if the user is not authorized to read them.
func DescribeLimits(ctx context.Context, client *kgo.Client, name string) (limits topicLimits, err error) {
	limits = topicLimits{name: name, BatchBytes: BatchBytesDefault, settings: map[string]string{}}
	adm := kadm.NewClient(client) // not closed here, because it shares the caller's client
	var configs []kadm.Config
	partitions, err := kafkaops.CountPartitions(ctx, client, name)
	switch limits.missing = errors.Is(err, kerr.UnknownTopicOrPartition); {
	case limits.missing:
		planned, _ := adm.ValidateCreateTopics(ctx, -1, -1, nil, name)
		limits.partitions, configs = max(int(planned[name].NumPartitions), 0), slices.Collect(maps.Values(planned[name].Configs))
	case err != nil:
		return limits, err
	default:
		all, _ := adm.DescribeTopicConfigs(ctx, name)
		topic, _ := all.On(name, nil)
		limits.partitions, configs = int(partitions), topic.Configs
	}
	for _, setting := range configs {
		limits.settings[setting.Key] = setting.MaybeValue()
	}
	limits.compacted = strings.Contains(limits.settings["cleanup.policy"], "compact")
	if n, err := strconv.Atoi(limits.settings["max.message.bytes"]); err == nil {
		limits.BatchBytes = int32(min(n, 2*recordfile.TextBytesMax))
	}
	return limits, nil
}

// objection returns the reason why the topic would reject a record, or "".
func (t topicLimits) objection(r *kgo.Record) string {
	if t.compacted && r.Key == nil {
		return "the record has no key, but topic " + t.name + " is compacted; use --key-field, --key-separator or --key"
	}
	if size := batchSize(r); size > int(t.BatchBytes) {
		return fmt.Sprintf("the record needs %d bytes, but max.message.bytes of topic %s allows %d", size, t.name, t.BatchBytes)
	}
	return ""
}

// batchSize returns the size of an uncompressed batch that holds only r.
func batchSize(r *kgo.Record) int {
	const batchHeader, attributesAndDeltas = 61, 3
	varint := func(n int) (size int) {
		for size = 1; n >= 64; n >>= 7 {
			size++
		}
		return size
	}
	size := attributesAndDeltas + varint(len(r.Key)) + len(r.Key) + varint(len(r.Value)) + len(r.Value) + varint(len(r.Headers))
	for _, h := range r.Headers {
		size += varint(len(h.Key)) + len(h.Key) + varint(len(h.Value)) + len(h.Value)
	}
	return batchHeader + varint(size) + size
}
