package spool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"sync"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/zkdata"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// Spool runs backups and restores through temporary files in one directory. It implements
// zkadmin.Dumper.
type Spool struct {
	cfg Config
	// writing holds a value while SnapshotClients writes its file, because the ensemble writes one
	// backup at a time. It protects serial, which numbers the files.
	writing chan struct{}
	serial  int64

	mu      sync.Mutex // protects the fields below; no I/O is done while it is held
	busy    map[string]bool
	closed  bool
	running sync.WaitGroup
}

// Config configures a Spool.
type Config struct {
	FS  vfs.FS
	Dir string
	// TreeBytesMax limits the size of a restored tree.
	TreeBytesMax int64
	// Ensemble returns the current ensemble, and is called for each operation. The field is a
	// function because the Spool outlives the ensemble: it is opened first and closed last, so that
	// closing the ensemble ends the operations in progress.
	Ensemble func() *ensemble.Ensemble
	// Subtrees lists the subtrees of /cairn that backups include in addition to the users' znodes.
	Subtrees []Subtree
}

// Open creates the spool directory, and deletes any files left by the previous process.
func Open(cfg Config) (*Spool, error) {
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, fmt.Errorf("open the spool directory: %w", err)
	}
	left, err := cfg.FS.List(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("open the spool directory: %w", err)
	}
	for _, f := range left {
		if err := cfg.FS.Remove(path.Join(cfg.Dir, f.Name)); err != nil {
			return nil, fmt.Errorf("empty the spool directory: %w", err)
		}
	}
	return &Spool{cfg: cfg, writing: make(chan struct{}, 1), busy: map[string]bool{}}, nil
}

// Close waits for the operations in progress. The ensemble must already be closed.
func (s *Spool) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

// begin reserves the named operation ("snapshot" or "restore"), or fails if that operation is
// already running. Call the returned function to release the reservation.
func (s *Spool) begin(name string) (end func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, ensemble.ErrClosed
	}
	if s.busy[name] {
		return nil, &zkadmin.Refusal{Status: http.StatusTooManyRequests, Err: fmt.Errorf("another %s is in progress: retry when it has finished", name)}
	}
	s.busy[name] = true
	s.running.Add(1)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.busy, name)
		s.running.Done()
	}, nil
}

// UploadBytesMax returns the maximum size of an uploaded backup, which is twice the limit on the
// tree's size in memory. A backup file is normally smaller than its tree in memory, but long paths
// can make a file in ZooKeeper's format larger.
func (s *Spool) UploadBytesMax() int64 { return 2 * s.cfg.TreeBytesMax }

// Snapshot implements zkadmin.Dumper.
func (s *Spool) Snapshot(ctx context.Context, format string) (*zkadmin.Snapshot, error) {
	end, err := s.begin("snapshot")
	if err != nil {
		return nil, err
	}
	snapshot, err := s.snapshot(ctx, format, end)
	if err != nil {
		end()
		return nil, refusal(err)
	}
	return snapshot, nil
}

func (s *Spool) snapshot(ctx context.Context, format string, end func()) (*zkadmin.Snapshot, error) {
	file, err := s.create("snapshot")
	if err != nil {
		return nil, err
	}
	w := vfs.Appender(file.f)
	info, err := s.backup(ctx, w)
	switch {
	case err != nil:
	case format == zkadmin.FormatZooKeeper:
		file, err = s.convert(file, "snapshot.zookeeper", dump.WriteZooKeeper)
	default:
		var own []dump.Own
		if own, err = s.own(format == zkadmin.FormatCairnUsers); err == nil {
			err = dump.WriteOwn(w, own)
		}
	}
	if err != nil {
		return nil, errors.Join(err, file.drop())
	}
	r, err := file.reader()
	if err != nil {
		return nil, errors.Join(err, file.drop())
	}
	file.end = end
	return &zkadmin.Snapshot{
		ReadCloser: struct {
			io.Reader
			io.Closer
		}{r, file},
		Zxid: info.Zxid, Bytes: r.Size(), Nodes: info.Nodes, Ephemerals: info.Ephemerals,
	}, nil
}

// backup writes a backup to w. It is aborted if the client disconnects.
func (s *Spool) backup(ctx context.Context, w io.Writer) (ensemble.BackupInfo, error) {
	type response struct {
		info ensemble.BackupInfo
		err  error
	}
	done := make(chan response, 1)
	s.cfg.Ensemble().Backup(&cancelled{ctx, w}, func(info ensemble.BackupInfo, err error) { done <- response{info, err} })
	a := <-done
	return a.info, a.err
}

// cancelled is a writer that fails once its context is cancelled.
type cancelled struct {
	ctx context.Context
	w   io.Writer
}

func (c *cancelled) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}

// convert writes the backup in a temporary file to a new temporary file in another format, and
// deletes the original.
func (s *Spool) convert(from *spooled, name string, write func(io.Writer, *znode.Backup) error) (*spooled, error) {
	r, err := from.reader()
	if err != nil {
		return from, err
	}
	b, _, err := dump.Read(r, s.cfg.TreeBytesMax)
	if err != nil {
		return from, err
	}
	to, err := s.create(name)
	if err != nil {
		return from, err
	}
	return to, errors.Join(write(vfs.Appender(to.f), b), from.drop())
}

// Restore implements zkadmin.Dumper.
func (s *Spool) Restore(body io.Reader, lossless bool) (zkadmin.Restored, error) {
	u, err := s.Receive(body, s.cfg.TreeBytesMax)
	if err != nil {
		return zkadmin.Restored{}, err
	}
	if err := u.Loss.Err(); err != nil && lossless {
		return zkadmin.Restored{}, refusal(errors.Join(err, u.Close()))
	}
	done, err := u.restore()
	if err = errors.Join(err, u.Close()); err != nil {
		return zkadmin.Restored{}, refusal(err)
	}
	return done, nil
}

// propose restores a backup through the raft log, and waits for the result. Each call of the frames
// function returns the backup's next frame.
func (s *Spool) propose(frames func() ([]byte, error)) (zxid int64, err error) {
	done := make(chan struct{})
	s.cfg.Ensemble().Restore(frames, func(z int64, failed error) {
		zxid, err = z, failed
		close(done)
	})
	<-done
	return zxid, err
}

// refusals maps errors that are not internal server errors to HTTP status codes.
var refusals = []struct {
	err    error
	status int
}{
	{znode.ErrTooLarge, http.StatusRequestEntityTooLarge},
	{zkdata.ErrTooLarge, http.StatusRequestEntityTooLarge},
	{ensemble.ErrTreeFull, http.StatusRequestEntityTooLarge},
	{ensemble.ErrTooLarge, http.StatusRequestEntityTooLarge},
	{znode.ErrSnapshot, http.StatusBadRequest},
	{zkdata.ErrDamaged, http.StatusBadRequest},
	{dump.ErrUnknown, http.StatusBadRequest},
	{ensemble.ErrNoBackup, http.StatusBadRequest},
	{ensemble.ErrOvertaken, http.StatusConflict},
	{ErrLosesZnodes, http.StatusPreconditionFailed},
	{ensemble.ErrFull, http.StatusTooManyRequests},
	{ensemble.ErrNoQuorum, http.StatusServiceUnavailable},
	{ensemble.ErrNotLeader, http.StatusServiceUnavailable},
	{ensemble.ErrClosed, http.StatusServiceUnavailable},
}

func refusal(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return &zkadmin.Refusal{Status: http.StatusRequestEntityTooLarge, Err: fmt.Errorf("the backup exceeds this node's upload limit of %d bytes: give the node more memory", large.Limit)}
	}
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return &zkadmin.Refusal{Status: r.status, Err: err}
		}
	}
	return err
}
