package spool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/platform/vfs"
)

// SnapshotClients is like Snapshot in cairn's format, but exports only the clients' znodes and nothing
// under /cairn. A full backup uses it, and may run at the same time as a Snapshot. The caller must
// close the result. Each call has its own file, so that a slow reader holds up no other backup.
func (s *Spool) SnapshotClients(ctx context.Context) (*zkadmin.Snapshot, error) {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	s.serial++
	name := fmt.Sprint("clients.", s.serial)
	end, err := s.begin(name)
	if err != nil {
		return nil, err
	}
	file, err := s.create(name)
	if err != nil {
		end()
		return nil, err
	}
	file.end = end
	info, err := s.backup(ctx, vfs.Appender(file.f))
	var r *io.SectionReader
	if err == nil {
		r, err = file.reader()
	}
	if err != nil {
		return nil, errors.Join(err, file.drop())
	}
	return &zkadmin.Snapshot{
		ReadCloser: struct {
			io.Reader
			io.Closer
		}{r, file},
		Zxid: info.Zxid, Bytes: r.Size(), Nodes: info.Nodes, Ephemerals: info.Ephemerals,
	}, nil
}

// RestoreClients is like Restore, for the output of SnapshotClients. After an error, the unchanged
// result is true if the tree is certainly as it was.
func (s *Spool) RestoreClients(body io.Reader) (unchanged bool, err error) {
	upload := &watched{Reader: body}
	_, err = s.Restore(upload)
	refused := new(zkadmin.Refusal)
	return err != nil && (!upload.complete || errors.As(err, &refused) && refused.Status < http.StatusInternalServerError), err
}

// watched is a reader that notes whether it was read to its end.
type watched struct {
	io.Reader
	complete bool
}

// Read implements io.Reader.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	w.complete = err == io.EOF
	return n, err
}
