package auditcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/mod/sumdb/tlog"
)

// Log is a partition, as a consumer of committed records sees it.
type Log interface {
	// Bounds returns the log start offset and the last stable offset.
	Bounds(ctx context.Context) (start, end int64, err error)
	// Read calls visit for the records in a range of offsets. The record is borrowed.
	Read(ctx context.Context, from, to int64, visit func(*Record) error) error
}

// Failure is an error that says that a log does not match a checkpoint. Other errors say nothing about
// the log.
type Failure struct{ text string }

func (f *Failure) Error() string { return f.text }

func failf(format string, args ...any) error { return &Failure{fmt.Sprintf(format, args...)} }

// Result describes a successful verification.
type Result struct {
	// Records records, with offsets from From up to but not including To, match the checkpoints.
	Records, From, To int64
	// Checkpoints counts those of the caller that match. Expired counts those that cannot be checked,
	// because the log no longer has any of their records.
	Checkpoints, Expired int
	// Earlier is the number of the log's offsets before From, and Unsigned the number after To. Consumers
	// receive the records at those offsets, but nothing has been checked about them.
	Earlier, Unsigned int64
}

// Complete returns a Failure unless the verification has begun where all kept checkpoints begin. The
// cluster chooses where its trail starts, so without this check it can exclude the oldest records.
func (r Result) Complete(kept []*Checkpoint) error {
	if len(kept) == 0 {
		return errors.New("there is no kept checkpoint of this partition")
	}
	first := slices.MinFunc(kept, func(a, b *Checkpoint) int { return cmp.Compare(a.StartOffset, b.StartOffset) })
	if r.From > first.StartOffset {
		return failf("the checkpoint %s covers the offsets from %d on, but those below %d can no longer be verified", first.describe(), first.StartOffset, r.From)
	}
	return nil
}

// Subtree is a complete subtree of a cluster's tree.
type Subtree struct {
	Level  int
	Offset int64
	Hash   tlog.Hash
}

// Original verifies a partition of the cluster that signs it. The cluster supplies the latest checkpoint
// and the subtrees, and the caller has kept the other checkpoints. The subtrees stand in for the deleted
// records; a wrong one yields a wrong root.
func Original(ctx context.Context, log Log, latest *Checkpoint, subtrees []Subtree, kept []*Checkpoint, allowTrimmed bool) (Result, error) {
	v := verifier{from: latest.StartOffset, latest: latest}
	for ; v.tree.size < latest.StartSize && len(subtrees) > 0; subtrees = subtrees[1:] {
		if s := subtrees[0]; s.Level >= 0 && s.Level < 56 && v.tree.size&(1<<s.Level-1) == 0 {
			v.tree.add(s.Level, s.Hash)
		}
	}
	if v.tree.size != latest.StartSize {
		return Result{}, failf("the cluster's subtrees do not end at the start of its latest checkpoint")
	}
	v.expected = subtrees
	start, end, err := log.Bounds(ctx)
	if err != nil {
		return Result{}, err
	}
	if start > v.from {
		return Result{}, failf("the records from offset %d to %d are missing; if retention has deleted them just now, verify again", v.from, start-1)
	}
	for _, c := range kept {
		if !allowTrimmed && latest.Trimmed > c.Trimmed {
			return Result{}, failf("since the checkpoint %s, records below offset %d were deleted other than by retention; "+
				"if DeleteRecords or the disk budget explains that, pass --allow-trimmed", c.describe(), latest.StartOffset)
		}
	}
	return v.run(ctx, start, end, kept, func(to int64, visit func(*Record) error) error { return log.Read(ctx, v.from, to, visit) })
}

// Copy verifies a partition that an uplink has written. A record's original offset is its offset in the
// copy plus shift. There must be at least one checkpoint.
func Copy(ctx context.Context, log Log, shift int64, kept []*Checkpoint) (Result, error) {
	start, end, err := log.Bounds(ctx)
	if err != nil {
		return Result{}, err
	}
	var v verifier
	first := slices.MinFunc(kept, byOffset)
	v.from = first.Offset - first.Size // the offset of the first leaf, if there are no gaps
	for _, c := range kept {
		if c.Offset-c.Size != v.from || c.StartOffset-c.StartSize != v.from {
			return Result{}, fmt.Errorf("the checkpoint %s covers offsets without a record, as transactions leave them, or belongs to another trail; "+
				"a copy does not keep such gaps, so it cannot be verified", c.describe())
		}
	}
	if start+shift > v.from {
		usable := slices.DeleteFunc(slices.Clone(kept), func(c *Checkpoint) bool { return c.Offset < start+shift || c.Frontier == nil })
		if len(usable) == 0 {
			return Result{}, fmt.Errorf("the copy begins at offset %d of the original, and the tree at offset %d; "+
				"use --checkpoint-topic, whose records have the hashes from which to continue", start+shift, v.from)
		}
		c := slices.MinFunc(usable, byOffset)
		v.tree, _ = frontierOf(c.Size, c.Frontier)
		v.from = c.Offset
	}
	return v.run(ctx, start+shift, end+shift, kept, func(to int64, visit func(*Record) error) error {
		return log.Read(ctx, v.from-shift, to-shift, func(r *Record) error {
			r.uncopy(shift)
			return visit(r)
		})
	})
}

func byOffset(a, b *Checkpoint) int { return cmp.Compare(a.Offset, b.Offset) }

func (c *Checkpoint) describe() string {
	return fmt.Sprintf("of %s with size %d", c.Time.Format(time.RFC3339), c.Size)
}

// verifier computes a tree from records, and compares it with checkpoints.
type verifier struct {
	tree    frontier
	from    int64         // the offset at which the tree continues
	latest  *Checkpoint   // the cluster's own, or nil
	pending []*Checkpoint // by offset
	result  Result

	// expected are the cluster's subtrees that are still to come, and part has the leaves of the first.
	// They only serve to say where a difference is.
	expected []Subtree
	part     frontier
	hint     string
}

func (v *verifier) run(ctx context.Context, start, end int64, kept []*Checkpoint, read func(to int64, visit func(*Record) error) error) (Result, error) {
	for _, c := range kept {
		if c.Offset > v.from || c.Offset == v.from && c.Size == v.tree.size {
			v.pending = append(v.pending, c)
		}
		// A checkpoint that ends where the trail starts confirms the subtrees, but none of its records.
		if c.Offset < v.from || c.Offset == v.from && (c.Size != v.tree.size || c.StartSize < c.Size) {
			v.result.Expired++
		}
	}
	if v.result.Checkpoints = len(kept) - v.result.Expired; len(kept) > 0 && v.result.Checkpoints == 0 {
		return v.result, fmt.Errorf("no checkpoint can be checked, because their records have expired: the trail now starts at offset %d", v.from)
	}
	if v.latest != nil {
		v.pending = append(v.pending, v.latest)
	}
	slices.SortStableFunc(v.pending, byOffset)
	last := v.pending[len(v.pending)-1]
	v.result.From, v.result.To, v.result.Unsigned = v.from, last.Offset, max(end-last.Offset, 0)
	v.result.Earlier = max(min(v.from, end)-start, 0)
	var leaf []byte
	err := read(min(end, last.Offset), func(r *Record) error {
		if err := cmp.Or(ctx.Err(), v.compare(r.Offset)); err != nil {
			return err
		}
		leaf = r.appendLeaf(leaf[:0])
		v.add(r.Offset, tlog.RecordHash(leaf))
		return nil
	})
	if err == nil {
		err = v.compare(end)
	}
	if err == nil && len(v.pending) > 0 {
		err = failf("the log ends at offset %d, but the checkpoint %s covers it up to offset %d%s", end, last.describe(), last.Offset, v.explain(last))
	}
	return v.result, err
}

func (v *verifier) add(offset int64, leaf tlog.Hash) {
	v.tree.add(0, leaf)
	v.result.Records++
	if len(v.expected) == 0 || v.hint != "" {
		return
	}
	want := v.expected[0]
	if v.part.add(0, leaf); want.Level >= 0 && v.part.size == 1<<want.Level {
		switch {
		case v.part.root() == want.Hash:
		case want.Level == 0:
			v.hint = fmt.Sprintf("; the first difference from the cluster's tree is at offset %d", min(offset, want.Offset))
		default:
			v.hint = fmt.Sprintf("; the first difference from the cluster's tree is between the offsets %d and %d", want.Offset, offset)
		}
		v.expected, v.part = v.expected[1:], frontier{}
	}
}

// compare checks the checkpoints that end at or before an offset.
func (v *verifier) compare(offset int64) error {
	for ; len(v.pending) > 0 && v.pending[0].Offset <= offset; v.pending = v.pending[1:] {
		switch c := v.pending[0]; {
		case c.Size != v.tree.size:
			return failf("the checkpoint %s does not match: below offset %d, the log yields size %d%s", c.describe(), c.Offset, v.tree.size, v.explain(c))
		case c.Root != v.tree.root():
			return failf("the checkpoint %s does not match: a record below offset %d was changed, or has moved%s", c.describe(), c.Offset, v.explain(c))
		}
	}
	return nil
}

// explain returns what else is known about a checkpoint that does not match.
func (v *verifier) explain(c *Checkpoint) string {
	switch l := v.latest; {
	case l == nil:
		return "; is the copy complete, and the only content of its partition?"
	case l.Origin == c.Origin:
		return v.hint
	case l.Reason != "":
		return "; the cluster has begun a new origin since, because the log was " + l.Reason
	}
	return "; the checkpoint has another origin, so the topic may have been deleted and created again"
}

// IsFailure reports whether an error is a Failure.
func IsFailure(err error) bool { return errors.As(err, new(*Failure)) }
