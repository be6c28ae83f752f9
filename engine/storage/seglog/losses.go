package seglog

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"cairn/platform/vfs"
)

// Loss describes a range of offsets that was corrupt on this replica, and of which no replica had
// an intact copy. The description is stored in the file <From>.lost, and the corrupt bytes in
// <From>.quarantine. Both files are kept until the log start offset passes the range.
type Loss struct {
	// From and To are the offsets whose records are lost. To is exclusive.
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Aborted lists the transactions whose commit or abort marker may have been among the lost
	// records. These transactions count as aborted, so read_committed consumers also skip their
	// surviving records before the lost range.
	Aborted []LostTxn `json:"aborted,omitempty"`
	// Incomplete is true if the .lost file is itself corrupt, so that only the first lost offset is
	// known.
	Incomplete bool `json:"incomplete,omitempty"`
	// Acknowledged is true once an administrator has acknowledged the loss.
	Acknowledged bool `json:"acknowledged,omitempty"`
	// Path is the path of the quarantine file that holds the corrupt bytes. It is set by
	// Integrity.Losses.
	Path string `json:"-"`
}

// LostTxn is a transaction whose outcome is lost.
type LostTxn struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
}

// lossSizeMax bounds a .lost file, in bytes.
const lossSizeMax = 1 << 20

func (l Loss) encode() []byte {
	b, _ := json.Marshal(l) // cannot fail: the struct has only numbers and booleans
	return withTrailer(append(b, '\n'))
}

// readLoss reads a .lost file. If the file cannot be parsed, the result has only the first offset.
func (g *Integrity) readLoss(path string, from int64) (loss Loss, intact bool) {
	d := g.dir
	b, state, err := readText(d.fs, path+"/"+offsetName(from)+suffixLost, lossSizeMax)
	if err != nil || state != trailerIntact && state != trailerCorrected || json.Unmarshal(b[:len(b)-trailerSize], &loss) != nil {
		return Loss{From: from, To: from + 1, Incomplete: true}, false
	}
	return loss, state == trailerIntact
}

// Losses returns the recorded losses of a partition, sorted by offset. It blocks on disk I/O.
func (g *Integrity) Losses(tp TopicPartition) ([]Loss, error) {
	d := g.dir
	path := d.cfg.Path + "/" + tp.String()
	found, err := listPartition(d.fs, path)
	if err != nil {
		return nil, fmt.Errorf("list the data loss reports of %v: %w", tp, err)
	}
	slices.Sort(found.losses)
	all := make([]Loss, len(found.losses))
	for i, from := range found.losses {
		all[i], _ = g.readLoss(path, from)
		all[i].Path = path + "/" + offsetName(from) + suffixQuarantine
	}
	return all, nil
}

// RecordLoss durably writes or replaces the .lost file of a loss.
func (g *Integrity) RecordLoss(tp TopicPartition, loss Loss) error {
	d := g.dir
	path := d.cfg.Path + "/" + tp.String()
	err := d.retryWithBallast(func() error { return writeFile(d.fs, path+"/"+offsetName(loss.From)+suffixLost, loss.encode()) })
	if err == nil {
		err = syncDir(d.fs, path)
	}
	return d.check("write the data loss report of "+tp.String(), err)
}

// Quarantine copies a corrupt byte range of segment i to a .quarantine file, and writes the .lost
// file for the loss.
func (s *Salvage) Quarantine(i int, hole Piece, loss Loss) error {
	l := s.view.log
	h, err := s.view.segs[i].files.open(suffixLog)
	if err != nil {
		return l.dir.check("open segment", err)
	}
	defer h.Release()
	err = vfs.ReplaceFile(l.dir.fs, l.path+"/"+offsetName(loss.From)+suffixQuarantine, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(tolerant{File: h.File()}, hole.Position, hole.Size))
		return err
	})
	if err != nil {
		return l.dir.check("quarantine damaged bytes", err)
	}
	return l.dir.Integrity.RecordLoss(l.tp, loss)
}

// verifyLosses rewrites corrupt .lost files. It removes the .lost and .quarantine files of losses
// that lie below the log start offset.
func (g *Integrity) verifyLosses(path string, found foundFiles, start int64, all *Rewritten) error {
	d := g.dir
	for _, from := range found.losses {
		loss, intact := g.readLoss(path, from)
		switch {
		case loss.To <= start:
			for _, suffix := range [...]string{suffixQuarantine, suffixLost} {
				if err := d.fs.Remove(path + "/" + offsetName(from) + suffix); err != nil && !errors.Is(err, vfs.ErrNotExist) {
					return err
				}
			}
		case !intact:
			if err := g.rewrite(path, offsetName(from)+suffixLost, loss.encode(), all); err != nil {
				return err
			}
		}
	}
	return nil
}
