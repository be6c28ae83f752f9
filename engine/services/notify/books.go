package notify

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"time"

	"cairn/engine/control/metastore"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/notify/alert"
	"cairn/platform/vfs"
)

const (
	booksFile     = "notified.state"
	booksBytesMax = 16 << 20
	// fallbackPath has a child for each node that cannot write its file. On a full disk, the raft log
	// still has its reserve.
	fallbackPath     = "/cairn/secret/notified"
	fallbackBytesMax = 64 << 10
	fallbackTimeout  = 2 * time.Second
)

// books holds this node's book of each target, by ID. No method but close waits for the disk.
type books struct {
	fs       vfs.FS
	file     string
	fallback *metastore.Table
	key      string // in fallback
	log      *slog.Logger
	saver    sync.WaitGroup

	mu     sync.Mutex // protects the fields below; nothing blocks while it is held
	byID   map[string]alert.Book
	inUse  []string
	dirty  bool
	saving bool
	closed bool
	err    error // of the latest save
}

func openBooks(cfg *service.Config, env *service.Env, store *metastore.Store) (*books, error) {
	b := &books{
		fs: env.FS, file: path.Join(cfg.Data, booksFile), log: env.Observer.Log, byID: map[string]alert.Book{},
		fallback: store.Table(fallbackPath), key: fmt.Sprint(cfg.NodeID),
	}
	data, err := vfs.ReadFile(b.fs, b.file, booksBytesMax)
	if err == nil {
		err = b.load(data)
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		b.log.Warn("cannot read which notifications were sent; open findings may be sent again", "file", b.file, "error", err)
	}
	return b, b.fallback.Subscribe(func() {
		if stored, ok := b.fallback.Get(b.key); ok {
			_ = b.load(stored.Data) // at worst, open findings are sent again
		}
	})
}

// use names the books that the next save keeps. The others stay until then, because a node that has
// just started may not have applied its targets yet.
func (b *books) use(ids []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inUse = ids
}

func (b *books) get(id string) alert.Book {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byID[id]
}

// merge adds entries to a book. It starts a save if that changes the book, or if a save has failed.
func (b *books) merge(id string, entries alert.Book) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if merged := b.byID[id].Merged(entries); !maps.Equal(merged, b.byID[id]) {
		b.byID[id], b.dirty = merged, true
	}
	if (b.dirty || b.err != nil) && !b.saving && !b.closed {
		b.saving = true
		b.saver.Go(b.save)
	}
}

// failure returns the error of the latest save.
func (b *books) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

func (b *books) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.saver.Wait()
}

func (b *books) save() {
	for again := true; again; {
		b.mu.Lock()
		maps.DeleteFunc(b.byID, func(id string, _ alert.Book) bool { return !slices.Contains(b.inUse, id) })
		snapshot := maps.Clone(b.byID)
		b.dirty = false
		b.mu.Unlock()

		err := b.write(snapshot)

		b.mu.Lock()
		b.err, b.saving, again = err, b.dirty, b.dirty
		b.mu.Unlock()
	}
}

func (b *books) write(snapshot map[string]alert.Book) error {
	content, err := json.Marshal(snapshot)
	if err != nil {
		return err
	}
	data := fmt.Appendf(nil, "%x\n%s", sha256.Sum256(content), content)
	if err = vfs.WriteFile(b.fs, b.file, data); err == nil {
		_ = b.setFallback(nil) // an outdated copy does no harm, and the next save tries again
	} else if len(data) <= fallbackBytesMax && b.setFallback(data) == nil {
		err = nil
	}
	return err
}

// setFallback writes this node's znode, or deletes it if data is nil.
func (b *books) setFallback(data []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), fallbackTimeout)
	defer cancel()
	if stored, ok := b.fallback.Get(b.key); ok {
		return b.fallback.Put(ctx, b.key, data, &stored)
	}
	return b.fallback.Put(ctx, b.key, data, nil)
}

func (b *books) load(data []byte) error {
	sum, content, _ := bytes.Cut(data, []byte("\n"))
	if string(sum) != fmt.Sprintf("%x", sha256.Sum256(content)) {
		return errors.New("the checksum does not match")
	}
	var saved map[string]alert.Book
	if err := json.Unmarshal(content, &saved); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, book := range saved {
		b.byID[id] = b.byID[id].Merged(book)
	}
	return nil
}
