package delivery

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"cairn/engine/base/backoff"
	"cairn/engine/base/limits"
	"cairn/engine/kafka/batch"
	"cairn/engine/servicekit/kafkaclient"
)

// Config describes a Writer.
type Config struct {
	// Client reaches the target. The Writer closes it.
	Client *kafkaclient.Client
	// Topic is created if it does not exist. Key chooses the partition, which then stays the same.
	Topic, Key string
	// Settings, if not nil, are those of a new topic, unless the target refuses them. OnSettings is
	// called when they have been accepted.
	Settings   map[string]string
	OnSettings func()
	// Uncompressed saves the megabytes of a compressor, and its CPU time.
	Uncompressed bool
	// State is what Save has stored last, or nil.
	State []byte
	// Restored means that State is from a backup, so the target cannot tell the fate of its last batch.
	Restored bool
	// Save stores the state durably. It must fail once another Writer has been opened with that state.
	Save func(ctx context.Context, state []byte) error
	// Replay returns the records between two positions again. Open calls it if a batch was in flight.
	// If their number has changed and the batch has not arrived, the position is set back to from.
	Replay func(ctx context.Context, from, to []byte) ([]Record, error)
	// DeadLetter takes a record that the target refuses.
	DeadLetter func(ctx context.Context, r Record, cause error) error
	// MakeRoom, if not nil, is called when a single record is refused for its size. It reports
	// whether the topic's limit has been raised, so that another attempt is worthwhile.
	MakeRoom func(context.Context) (raised bool, _ error)
	// OnRetry, if not nil, is told each error that is retried, and nil once the target works again.
	OnRetry func(error)
	// OnLoss, if not nil, is told the number of acknowledged records that the target no longer has.
	OnLoss func(records int64)
}

// Writer writes the records of one source to one partition. The source's positions are opaque. After
// an error, the Writer can only be closed. It is not safe for concurrent use.
type Writer struct {
	cfg     Config
	sender  *Sender
	encoder Encoder
	codec   batch.Codec
	// gzip is used instead of encoder if useGzip is set. Changing an Encoder's codec would
	// allocate.
	gzip    Encoder
	useGzip bool
	// lazy means that WriteLazily has not stored the state yet. provisional means that the stored
	// state is from the middle of a write.
	lazy, provisional bool
	state             writerState
	saved             []byte
	countMax          int // of the next batch; it is halved by a refusal and doubled by a success
	failures          int
	delivered         int64
	// locate returns the topic's metadata, and pause waits before a retry.
	locate    func(ctx context.Context, topic string) (*kafkaclient.Topic, error)
	pause     func(ctx context.Context, failures int) bool
	exclusive bool
}

type writerState struct {
	Ledger
	Position  []byte `json:"position,omitempty"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition,omitempty"`
	// End is an offset of the partition at or below the records that follow Position.
	End int64 `json:"end,omitempty"`
	// Plan is the batch in flight, which holds the records from Position to To.
	Plan *Plan  `json:"plan,omitempty"`
	To   []byte `json:"to,omitempty"`
	// Last is the latest batch that was acknowledged.
	Last *Plan `json:"last,omitempty"`
}

// PositionOf returns the position in a Writer's stored state, or nil.
func PositionOf(state []byte) []byte {
	var s writerState
	if json.Unmarshal(state, &s) != nil {
		return nil
	}
	return s.Position
}

// PossiblyTwiceOf returns Ledger.PossiblyTwice of a Writer's stored state, or 0.
func PossiblyTwiceOf(state []byte) int64 {
	var l Ledger
	_ = json.Unmarshal(state, &l) // Open reports a state that is invalid
	return l.PossiblyTwice
}

// Open returns a Writer, once it has settled the batch that was in flight.
func Open(ctx context.Context, cfg Config) (*Writer, error) {
	cluster := &Cluster{Client: cfg.Client, Idempotent: true, RequestBytes: limits.UplinkRequestBytesMax}
	w := &Writer{cfg: cfg, codec: batch.Zstd, pause: func(ctx context.Context, n int) bool { return backoff.Sleep(ctx, backoff.Delay(n)) }}
	if cfg.Uncompressed {
		w.codec = batch.None
	}
	w.locate = func(ctx context.Context, name string) (*kafkaclient.Topic, error) {
		err := cluster.Describe(ctx, []string{name})
		if err == nil && errors.Is(cluster.Topic(name).Err, kerr.UnknownTopicOrPartition) {
			err = cfg.create(ctx, cluster, name)
		}
		if err != nil {
			return nil, err
		}
		return cluster.Topic(name), cluster.Topic(name).Err
	}
	if err := w.open(ctx, cluster); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// create creates and describes a topic.
func (cfg *Config) create(ctx context.Context, cluster *Cluster, name string) error {
	choices := []map[string]string{nil}
	if cfg.Settings != nil {
		choices = []map[string]string{cfg.Settings, nil}
	}
	agreed, err := cluster.Negotiate(ctx, Proposal{Name: name, Partitions: -1, Settings: choices})
	if err != nil {
		return err
	}
	if choices[agreed.Choice] != nil {
		cfg.OnSettings()
	}
	return cluster.Describe(ctx, []string{name})
}

func (w *Writer) open(ctx context.Context, target Target) error {
	if w.cfg.State != nil {
		if err := json.Unmarshal(w.cfg.State, &w.state); err != nil {
			return fmt.Errorf("read the stored position: %w", err)
		}
	}
	w.saved, _ = json.Marshal(w.state) // it has no type that can fail
	w.provisional = true               // as far as can be told
	w.sender, w.countMax = NewSender(target, w.state.Ledger), math.MaxInt32
	if w.cfg.Restored && w.state.Plan != nil {
		w.state.End, w.state.Plan, w.state.To = w.state.Plan.End, nil, nil
	}
	if w.cfg.Restored {
		w.state.Last = nil
	}
	if err := w.checkLast(ctx); err != nil || w.state.Plan == nil {
		return err
	}
	f := Resume(*w.state.Plan)
	if w.cfg.Topic == f.Topic {
		records, err := w.cfg.Replay(ctx, w.state.Position, w.state.To)
		if err != nil {
			return err
		}
		if data, n := w.encode(records, math.MaxInt32); n == len(records) && n == int(f.Count) {
			f.Data = data
		}
	}
	return w.deliver(ctx, f)
}

// Close closes the client. It stores nothing.
func (w *Writer) Close() { w.cfg.Client.Close() }

// Position returns the position after the last record that is written, or nil.
func (w *Writer) Position() []byte { return w.state.Position }

// End returns the partition, whose topic is empty before the first write, and an offset at or below
// the records that follow Position.
func (w *Writer) End() (kafkaclient.Partition, int64) {
	return kafkaclient.Partition{Topic: w.state.Topic, Index: w.state.Partition}, w.state.End
}

// Delivered returns the number of records that the target has committed since Open.
func (w *Writer) Delivered() int64 { return w.delivered }

// PossiblyTwice returns an upper bound of the records that have been written twice.
func (w *Writer) PossiblyTwice() int64 { return w.sender.PossiblyTwice }

// Write returns when the records are committed or have become dead letters. position(n) must return
// the source's position after the first n records. Write stores the state once for each batch.
func (w *Writer) Write(ctx context.Context, records []Record, position func(n int) []byte) error {
	if len(records) == 0 {
		w.state.Position = position(0)
	}
	for done, refusals := 0, 0; done < len(records); {
		d, err := w.Destination(ctx)
		if err != nil {
			return err
		}
		data, n := w.encode(records[done:min(len(records), done+min(w.countMax, len(records)))], limits.UplinkRequestBytesMax)
		f, to := w.sender.Plan(d, data, w.exclusive), position(done+n)
		w.state.Plan, w.state.To = &f.Plan, to
		if err := w.deliver(ctx, f); err != nil {
			return err
		}
		switch {
		case f.Stage == Delivered:
			done, refusals, w.countMax = done+n, 0, max(w.countMax, 2*n)
		case RefusalOf(f.Err) == NotRefused:
			if err = w.checkLast(ctx); err == nil { // a truncated log refuses the next sequence number
				err = w.retry(ctx, f.Err)
			}
		case n > 1:
			w.countMax = n / 2
		default:
			var dead bool
			dead, err = w.refused(ctx, records[done], f.Err, refusals)
			refusals++
			if dead {
				done, refusals, w.state.Position = done+1, 0, to
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// refused makes a record a dead letter, unless there may be room for it at the next attempt.
// earlier is the number of its refusals before this one.
func (w *Writer) refused(ctx context.Context, r Record, cause error, earlier int) (dead bool, _ error) {
	const refusalsMax = 8 // a leader learns of a new limit a moment later
	if w.cfg.MakeRoom != nil && RefusalOf(cause) == TooLarge && earlier < refusalsMax {
		switch raised, err := w.cfg.MakeRoom(ctx); {
		case err != nil:
			return false, w.retry(ctx, err)
		case raised && !w.pause(ctx, earlier):
			return false, context.Cause(ctx)
		case raised:
			return false, nil
		}
	}
	err := w.cfg.DeadLetter(ctx, r, cause)
	return err == nil, err
}

// Flush stores the state if it has changed. Without it, the next Open asks the target.
func (w *Writer) Flush(ctx context.Context) error {
	w.encoder, w.gzip = Encoder{}, Encoder{} // the source is idle
	return w.saveBetweenWrites(ctx)
}

// UseGzip chooses whether the next batches are compressed with gzip, whatever Config says. Unlike
// zstd, every Kafka client can read gzip without a further library.
func (w *Writer) UseGzip(use bool) { w.useGzip = use }

func (w *Writer) saveBetweenWrites(ctx context.Context) error {
	err := w.save(ctx)
	w.provisional = err != nil
	return err
}

func (w *Writer) save(ctx context.Context) error { return w.store(ctx, w.encodeState()) }

func (w *Writer) encodeState() []byte {
	w.state.Ledger = w.sender.Ledger
	state, _ := json.Marshal(w.state) // it has no type that can fail
	return state
}

func (w *Writer) store(ctx context.Context, state []byte) error {
	w.lazy, w.provisional = false, true
	if bytes.Equal(state, w.saved) {
		return nil
	}
	if err := w.cfg.Save(ctx, state); err != nil {
		return err
	}
	w.saved = state
	return nil
}

// Destination waits until the partition for the next write is available.
func (w *Writer) Destination(ctx context.Context) (Destination, error) {
	for {
		d, err := w.prepare(ctx)
		if err == nil {
			return d, nil
		}
		if err := w.retry(ctx, err); err != nil {
			return d, err
		}
	}
}

func (w *Writer) prepare(ctx context.Context) (d Destination, err error) {
	t, err := w.locate(ctx, w.cfg.Topic)
	if err != nil {
		return d, err
	}
	if w.state.Topic != t.Name || int(w.state.Partition) >= len(t.Leaders) {
		w.state.Topic, w.state.Partition = t.Name, int32(crc32.ChecksumIEEE([]byte(w.cfg.Key))%uint32(len(t.Leaders)))
	}
	d = Destination{kafkaclient.Partition{Topic: t.Name, Index: w.state.Partition}, t.ID}
	return d, w.sender.Prepare(ctx, []Destination{d})[0]
}

// encode returns a batch of the first n records.
func (w *Writer) encode(records []Record, bytesMax int) (data []byte, n int) {
	encoder, codec := &w.encoder, w.codec
	if w.useGzip {
		encoder, codec = &w.gzip, batch.Gzip
	}
	encoder.Reset(codec, bytesMax)
	for n < len(records) && encoder.Add(&records[n]) {
		n++
	}
	if n == 0 {
		return nil, 0
	}
	return encoder.Finish(), n
}

// deliver returns when the flight is Delivered or Dropped.
func (w *Writer) deliver(ctx context.Context, f *Flight) error {
	for f.Stage == Ready || f.Stage == Uncertain {
		if f.Stage == Uncertain {
			w.examine(ctx, f)
		}
		if f.Stage == Ready && f.Data == nil {
			w.settleWithoutData(ctx, f)
		}
		if f.Stage == Ready {
			if err := w.send(ctx, f); err != nil {
				return err
			}
		}
		if f.Stage == Uncertain {
			if err := w.retry(ctx, f.Err); err != nil {
				return err
			}
		}
	}
	if f.Stage == Delivered {
		w.recovered()
		w.state.Position, w.state.End, w.state.Last = w.state.To, f.After, new(f.Plan)
		w.delivered += int64(f.Count)
	}
	w.state.Plan, w.state.To = nil, nil
	return nil
}

func (w *Writer) examine(ctx context.Context, f *Flight) {
	switch t, err := w.locate(ctx, f.Topic); {
	case err != nil:
		f.Err = err
	case int(f.Index) >= len(t.Leaders): // the topic has been recreated with fewer partitions
		f.Err = nil
		w.sender.Drop(f)
	default:
		w.sender.Examine(ctx, []*Flight{f})
	}
}

func (w *Writer) recovered() {
	if w.failures > 0 && w.cfg.OnRetry != nil {
		w.cfg.OnRetry(nil)
	}
	w.failures = 0
}

func (w *Writer) retry(ctx context.Context, cause error) error {
	if w.lazy {
		if err := w.save(ctx); err != nil {
			return err
		}
	}
	if w.cfg.OnRetry != nil && ctx.Err() == nil && cause != nil {
		w.cfg.OnRetry(fmt.Errorf("write to topic %s: %w", w.cfg.Topic, cause))
	}
	if w.failures++; !w.pause(ctx, w.failures-1) {
		return context.Cause(ctx)
	}
	return nil
}
