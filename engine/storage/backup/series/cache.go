package series

import (
	"context"
	"fmt"
	"io"
	"os"

	"filippo.io/age"

	"cairn/engine/storage/backup/objects"
	"cairn/platform/vfs"
)

// cache gives random access to verified packs. A restore proceeds by partition, so it returns to each
// pack many times. A directory's packs are read in place. Others are kept, still encrypted, in one
// unlinked temporary file.
type cache struct {
	repository *Repository
	series     string
	identities []age.Identity
	directory  *objects.Directory // nil for a bucket

	listed   map[Ref]objects.Entry
	intact   map[Ref]bool // of each pack that was read
	fileKeys map[Ref][]byte

	spool   *os.File
	size    int64
	spooled map[Ref]*io.SectionReader

	current   Ref
	file      io.Closer // of the current pack in a directory
	plaintext *io.SectionReader
}

// newCache lists the packs of a series. The caller must close the result.
func (r *Repository) newCache(ctx context.Context, series string, identities []age.Identity) (*cache, error) {
	listed, err := r.list(ctx, series, packsFolder)
	c := &cache{repository: r, series: series, identities: identities, listed: listed, intact: map[Ref]bool{}, fileKeys: map[Ref][]byte{}}
	c.directory, _ = r.Store.(*objects.Directory)
	return c, err
}

// download reads the packs that it has not tried before, and adds those that fail to the damage.
func (c *cache) download(ctx context.Context, packs []Ref, damage *Damage, progress Progress) error {
	var untried []Ref
	for _, ref := range packs {
		if _, tried := c.intact[ref]; !tried {
			c.intact[ref], untried = false, append(untried, ref)
		}
	}
	return c.repository.readPacks(ctx, c.series, untried, c.listed, damage, progress, c.add)
}

func (c *cache) add(ref Ref, data []byte) (err error) {
	c.intact[ref] = true
	if c.directory != nil {
		return nil
	}
	if c.spool == nil {
		c.spooled = map[Ref]*io.SectionReader{}
		c.spool, err = vfs.CreateNameless("cairn-restore-")
	}
	if err == nil {
		_, err = c.spool.Write(data)
	}
	if err != nil {
		return fmt.Errorf("%w; set TMPDIR to a directory with room for the backup", err)
	}
	c.spooled[ref] = io.NewSectionReader(c.spool, c.size, int64(len(data)))
	c.size += int64(len(data))
	return nil
}

// open returns the plaintext of an added pack, which is valid until the next call.
func (c *cache) open(ref Ref) (_ *io.SectionReader, err error) {
	if ref == c.current {
		return c.plaintext, nil
	}
	c.release()
	name, pack := ref.in(c.series, packsFolder), c.spooled[ref]
	if c.directory != nil {
		f, size, err := c.directory.Open(name)
		if err != nil {
			return nil, named(name, err)
		}
		c.file, pack = f, io.NewSectionReader(f, 0, size)
	}
	if c.fileKeys[ref] == nil {
		if c.fileKeys[ref], err = fileKeyOf(pack, c.identities); err != nil {
			return nil, err
		}
	}
	if c.plaintext, err = decrypt(pack, c.fileKeys[ref]); err == nil {
		c.current = ref
	}
	return c.plaintext, err
}

func (c *cache) release() {
	if c.file != nil {
		c.file.Close()
	}
	c.current, c.file = "", nil
}

func (c *cache) close() {
	if c.release(); c.spool != nil {
		_ = c.spool.Close() // its content is no longer needed
	}
}

// packsReader reads the concatenated plaintext of packs.
type packsReader struct {
	cache    *cache
	packs    []Ref
	position int64
}

// Read implements io.Reader.
func (r *packsReader) Read(b []byte) (int, error) {
	for ; len(r.packs) > 0; r.packs, r.position = r.packs[1:], 0 {
		pack, err := r.cache.open(r.packs[0])
		if err != nil {
			return 0, err
		}
		n, err := pack.ReadAt(b, r.position)
		if r.position += int64(n); err != io.EOF {
			return n, err
		} else if n > 0 {
			return n, nil
		}
	}
	return 0, io.EOF
}
