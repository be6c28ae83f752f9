package journal

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"cairn/platform/vfs"
)

// Entry is a journaled append that was not revoked.
type Entry struct {
	Target
	Data []byte // valid only during the call of the callback
	// Doubtful is true if a later commit is corrupt. That commit may have revoked this entry.
	Doubtful bool
}

// Recovery reads a journal after a crash.
type Recovery struct {
	// Lost is the first corruption that has destroyed a commit, or nil. A torn last commit is no
	// corruption, because it was never acknowledged.
	Lost *Damage
	// Corrected is the first corruption that lost nothing, or nil.
	Corrected *Damage

	cfg   Config
	files []*scanner // oldest first
	// frames lists the valid frames in the order of their commits. The other fields count frames.
	frames   []frameRef
	revoked  map[Partition]int // the partition's entries in frames before this one are canceled
	doubtful int               // the frames before this one precede a lost commit
}

type frameRef struct {
	file  *scanner
	block uint32
}

// Recover reads both files, and finds their valid frames and revokes. A missing or corrupt file is
// reported in Recovery.Lost. The caller must call Close. Errors: ErrVersion, and file system errors.
func (c Config) Recover() (*Recovery, error) {
	r := &Recovery{cfg: c, revoked: map[Partition]int{}}
	for i := range 2 {
		if err := r.open(c.name(i)); err != nil {
			r.Close()
			return nil, fmt.Errorf("read %s: %w", c.name(i), err)
		}
	}
	slices.SortFunc(r.files, func(a, b *scanner) int { return cmp.Compare(a.generation, b.generation) })
	missing := r.Lost != nil
	var before frameRef // where the frames of the older file end
	for _, s := range r.files {
		before = frameRef{s, r.scan(s, before)}
	}
	if missing {
		r.doubtful = len(r.frames)
	}
	return r, nil
}

// open adds a file, with the newer of its two headers.
func (r *Recovery) open(name string) error {
	f, err := r.cfg.FS.Open(name, vfs.ReadWrite)
	if errors.Is(err, vfs.ErrNotExist) {
		r.lose(&Damage{name, 0, errors.New("the file is missing")})
		return nil
	}
	if err != nil {
		return err
	}
	s := &scanner{File: f, name: name}
	size, err := f.Size()
	for _, at := range [...]uint32{0, uint32(max(size/BlockBytes, 1) - 1)} {
		h, headerErr := s.headerAt(at)
		switch {
		case errors.Is(headerErr, ErrVersion):
			err = headerErr
		case headerErr == nil && h.directory == r.cfg.DirectoryID && h.generation > s.generation:
			s.header = h
		}
	}
	if err != nil || s.generation == 0 {
		r.lose(s.damage(0, errors.New("the file has no valid header for this log directory")))
		return errors.Join(err, f.Close())
	}
	if size != int64(s.blocks)*BlockBytes {
		r.lose(&Damage{name, size, errors.New("the file has the wrong length")})
		s.blocks = min(s.blocks, uint32(size/BlockBytes)+1)
	}
	r.files = append(r.files, s)
	return nil
}

func (r *Recovery) lose(d *Damage) {
	r.Lost, r.doubtful = cmp.Or(r.Lost, d), len(r.frames)
}

// scan adds the frames of a file, and returns the block at which they end. A frame is written only
// after the one before it is durable, so a gap before the start of a frame is corruption. An I/O
// error where the next frame would be may hide any number of commits.
func (r *Recovery) scan(s *scanner, before frameRef) (end uint32) {
	end = 1
	for at := end; at+1 < s.blocks; {
		failures := s.failures
		f, ok := s.frameAt(at)
		if !ok {
			if at == end && s.failures > failures || at > end && f.started {
				r.lose(s.damage(end, errFrames))
			}
			at++
			continue
		}
		if end == 1 && before.file != nil && before.file.generation+1 == s.generation && before.block < f.previous {
			r.lose(before.file.damage(before.block, errFrames))
		}
		if at > end {
			r.lose(s.damage(end, errFrames))
		}
		if f.corrected && r.Corrected == nil {
			r.Corrected = s.damage(at, errFlipped)
		}
		err := eachEntry(f.entries, func(e entry) error {
			if e.revoke {
				r.revoked[e.Partition] = len(r.frames)
			}
			return nil
		})
		if err != nil {
			r.lose(s.damage(at, err))
		} else {
			r.frames = append(r.frames, frameRef{s, at})
		}
		at += f.blocks
		end = at
	}
	return end
}

// Replay calls apply for each entry that was not revoked, in the order of the commits.
func (r *Recovery) Replay(apply func(Entry) error) error {
	for i, ref := range r.frames {
		f, ok := ref.file.frameAt(ref.block)
		if !ok {
			return fmt.Errorf("read a commit again: %w", ref.file.damage(ref.block, errFrames))
		}
		err := eachEntry(f.entries, func(e entry) error {
			if e.revoke || i < r.revoked[e.Partition] {
				return nil
			}
			return apply(Entry{e.Target, e.data, i < r.doubtful})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Retire durably discards all entries. Their segments must have been synced. The older file goes
// first, because the newer file may hold revokes for its entries.
func (r *Recovery) Retire() error {
	// A killed process may have retired a file only in the page cache. A power failure could then
	// bring that file's entries back, after their revokes in the other file are gone.
	for _, s := range r.files {
		if err := synced(s.Sync()); err != nil {
			return err
		}
	}
	for _, s := range r.files {
		f := file{File: s.File, name: s.name, header: s.header}
		if err := f.reset(s.generation+2, r.cfg.Random); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the files.
func (r *Recovery) Close() {
	for _, s := range r.files {
		vfs.DropCache(s.File, 0, 0)
		_ = s.Close() // every write was synced
	}
}
