package spool

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"cairn/engine/ensemble"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/ensemble/znode"
	"cairn/platform/vfs"
)

// Upload is a backup of znodes that has been received and validated, but not restored yet.
type Upload struct {
	// Bytes is the memory that its znodes take in a tree.
	Bytes int64
	// Loss is what the restore would have cost when the backup arrived.
	Loss Loss

	spool  *Spool
	file   *spooled
	report dump.Report
	end    func()
}

// Receive stores and validates a backup whose znodes take at most bytesMax in memory. It does not
// change the tree. The caller must close the result; until then, other restores are refused.
func (s *Spool) Receive(body io.Reader, bytesMax int64) (*Upload, error) {
	end, err := s.begin("restore")
	if err != nil {
		return nil, err
	}
	u := &Upload{spool: s, end: end}
	if u.file, err = s.create("restore"); err != nil {
		end()
		return nil, refusal(err)
	}
	if err := u.receive(body, bytesMax); err != nil {
		return nil, refusal(errors.Join(err, u.Close()))
	}
	return u, nil
}

// Skipped returns the number of znodes that a restore skips because their paths are reserved.
func (u *Upload) Skipped() int { return u.report.Reserved }

// Restore replaces the clients' znodes. After an error, the unchanged result is true if the tree is
// certainly as it was.
func (u *Upload) Restore() (unchanged bool, err error) {
	if _, err = u.restore(); err == nil {
		return false, nil
	}
	err = refusal(err)
	refused, ok := errors.AsType[*zkadmin.Refusal](err)
	return ok && refused.Status < http.StatusInternalServerError, err
}

// Close deletes the temporary file.
func (u *Upload) Close() error {
	defer u.end()
	return u.file.drop()
}

// receive leaves the validated tree in u.file, in cairn's backup format. The tree that it builds in
// memory is discarded, because each node builds its own tree during the restore.
func (u *Upload) receive(body io.Reader, bytesMax int64) error {
	if _, err := io.CopyBuffer(vfs.Appender(u.file.f), body, make([]byte, 256<<10)); err != nil {
		return fmt.Errorf("receive the backup: %w", err)
	}
	r, err := u.file.reader()
	if err != nil {
		return err
	}
	b, report, err := dump.Read(r, bytesMax)
	if err != nil {
		return err
	}
	if err := u.spool.cfg.Ensemble().View(func(t *znode.Tree, _ *ensemble.Watches) { u.Loss = lossOf(t, b) }); err != nil {
		return err
	}
	converted, err := u.spool.create("restore.backup")
	if err != nil {
		return err
	}
	received := u.file
	u.file, u.report, u.Bytes = converted, report, b.Bytes()
	if err := errors.Join(dump.Write(vfs.Appender(converted.f), b), received.drop()); err != nil {
		return err
	}
	return u.spool.mayPutOwn(report.Own)
}

func (u *Upload) restore() (zkadmin.Restored, error) {
	r, err := u.file.reader()
	if err != nil {
		return zkadmin.Restored{}, err
	}
	zxid, err := u.spool.propose(dump.Frames(r))
	if err == nil {
		err = u.spool.putOwn(u.report.Own)
	}
	if err != nil {
		return zkadmin.Restored{}, err
	}
	return zkadmin.Restored{Zxid: zxid, Nodes: u.report.Nodes, Ephemerals: u.report.Ephemerals, Reserved: u.report.Reserved}, nil
}
