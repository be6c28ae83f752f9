package setup

import (
	"errors"
	"io"
	"net/http"
	"path"
	"time"

	"cairn/platform/appliance/status"
	"cairn/platform/vfs"
)

// RestoreOptions say how to restore the uploaded backup.
type RestoreOptions struct {
	Passphrase  string `json:"passphrase"`
	Identity    []byte `json:"identity"` // a file with an age private key
	KeepExpired bool   `json:"keep_expired"`
}

type restoreRequest struct {
	RestoreOptions
	Skip bool `json:"skip"` // continue with an empty cluster
}

var errNoBackupWanted = refuse(http.StatusConflict, "the setup is not waiting for a backup")

// receiveBackup stores the file, because a restore verifies all of it before it changes anything.
func (s *Server) receiveBackup(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	wanted := s.activity.NeedsBackup
	s.mu.Unlock()
	if !wanted || !s.ordering.TryLock() {
		respond(w, nil, errNoBackupWanted)
		return
	}
	defer s.ordering.Unlock()
	body := upload{r.Body, http.NewResponseController(w), s.keepOpen}
	err := errors.Join(s.store.remove(backupName), s.checkSpace(r.ContentLength))
	if err == nil {
		err = vfs.ReplaceFile(s.deps.FS, path.Join(s.cfg.Dir, backupName), func(file io.Writer) error {
			_, err := io.Copy(file, body)
			return err
		})
	}
	_, _ = io.Copy(io.Discard, body) // a browser reads the response only after it has sent the file
	respond(w, struct{}{}, err)
}

// checkSpace keeps the file and its restored records below the level at which a node trims its disk.
func (s *Server) checkSpace(size int64) error {
	usage, err := s.deps.FS.Usage(s.cfg.Dir)
	switch limit := int64(usage.Free) / 3; {
	case err != nil:
		return err
	case size < 0:
		return refuse(http.StatusLengthRequired, "the upload needs a Content-Length")
	case size > limit:
		return refuse(http.StatusRequestEntityTooLarge, "the backup has %s, and this machine has room for %s: "+
			"continue without it, and use `cairn restore`", status.FormatBytes(size), status.FormatBytes(limit))
	}
	return nil
}

// upload is a request body that may take any time, as long as data keeps arriving.
type upload struct {
	body     io.Reader
	control  *http.ResponseController
	progress func()
}

// Read implements io.Reader.
func (u upload) Read(p []byte) (int, error) {
	u.progress()
	deadline := time.Now().Add(ioTimeout)
	if err := errors.Join(u.control.SetReadDeadline(deadline), u.control.SetWriteDeadline(deadline)); err != nil {
		return 0, err
	}
	return u.body.Read(p)
}

func (s *Server) requestRestore(q restoreRequest) error {
	s.mu.Lock()
	wanted := s.activity.NeedsBackup
	s.activity.NeedsBackup, s.activity.Detail = false, ""
	s.mu.Unlock()
	if !wanted {
		return errNoBackupWanted
	}
	select {
	case s.restores <- q:
		return nil
	case <-s.portsClosed:
		return errNoBackupWanted
	}
}

// restore waits for the owner's backup. After a failure, the owner can try another key or file.
func (s *Server) restore(p *plan) error {
	if err := s.ready(); err != nil {
		return err
	}
	for failure := ""; ; {
		s.setActivity(activity{Detail: failure, NeedsBackup: true})
		q := restoreRequest{Skip: true}
		select {
		case q = <-s.restores:
		case <-s.portsClosed:
		}
		if err := s.ctx.Err(); err != nil {
			return err
		}
		if q.Skip {
			return s.skipRestore(p)
		}
		p.RestoreBegun = true
		if err := s.save(*p); err != nil {
			return err
		}
		report, err := s.deps.Node.Restore(s.ctx, path.Join(s.cfg.Dir, backupName), q.RestoreOptions)
		if err == nil {
			s.endRestore(p, report)
			return nil
		}
		failure = err.Error()
	}
}

// skipRestore continues without the backup. It cancels the setup's own unfinished restore, which would
// keep Kafka clients out.
func (s *Server) skipRestore(p *plan) error {
	if !p.RestoreBegun { // the admin may have changed the password by now
		p.Steps = append(p.Steps[:p.Done+1:p.Done+1], stepName)
		s.endRestore(p, "No backup was restored.")
		return nil
	}
	err := s.deps.Node.Call(s.ctx, http.MethodDelete, "/api/v1/restore", nil, nil)
	switch {
	case err == nil:
		s.endRestore(p, "The unfinished restore was cancelled. Use `cairn restore` to repeat it.")
	case s.ready() != nil:
		return err
	default: // usually, the attempt has failed before its first change
		s.endRestore(p, "The setup continued without a confirmed restore: "+err.Error()+".")
	}
	return nil
}

func (s *Server) endRestore(p *plan, report string) {
	s.note(p, report)
	_ = s.store.remove(backupName) // or it goes with the directory
}
