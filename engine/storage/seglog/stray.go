package seglog

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"cairn/engine/kafka/batch"
	"cairn/platform/vfs"
)

// strayName matches the directories of retiredName that are kept for an admin.
var strayName = regexp.MustCompile(`^((.+)-(\d+)\.[0-9a-f]{32})(?:\.(orphan|trimmed|diverged))?` + suffixDirStray + `$`)

// Stray is a log that was set aside, and that no replica uses. Its methods block on disk I/O.
type Stray struct {
	TopicPartition
	// Name is the base name of the directory. Reason is orphan, trimmed, diverged or "".
	Name, Reason string
	Bytes        int64

	dir      *Dir
	stem     string // Name without its suffixes
	segments []string
}

// Strays lists the logs that a directory has set aside. It blocks on disk I/O.
func Strays(d *Dir) (all []Stray, _ error) {
	infos, err := d.fs.List(d.cfg.Path)
	for _, info := range infos {
		parts := strayName.FindStringSubmatch(info.Name)
		if parts == nil || !info.IsDir {
			continue
		}
		partition, _ := strconv.ParseInt(parts[3], 10, 32) // the pattern allows only digits
		s := Stray{TopicPartition: TopicPartition{Topic: parts[2], Partition: int32(partition)}, Name: info.Name, Reason: parts[4], dir: d, stem: parts[1]}
		files, failed := d.fs.List(s.path())
		if failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		for _, f := range files {
			if strings.HasSuffix(f.Name, suffixLog) {
				s.Bytes += f.Size
				s.segments = append(s.segments, f.Name)
			}
		}
		all = append(all, s)
	}
	return all, err
}

func (s Stray) path() string { return s.dir.cfg.Path + "/" + s.Name }

// Batches calls visit for each batch in order, which is borrowed until visit returns. For a corrupt
// part of a segment, visit gets an error instead.
func (s Stray) Batches(visit func(whole []byte, corrupt error) error) error {
	for _, name := range s.segments {
		if err := s.readSegment(name, visit); err != nil {
			return fmt.Errorf("read %s/%s: %w", s.path(), name, err)
		}
	}
	return nil
}

func (s Stray) readSegment(name string, visit func([]byte, error) error) error {
	file, err := s.dir.fs.Open(s.path()+"/"+name, vfs.ReadOnly)
	if err != nil {
		return err
	}
	defer file.Close()
	end, err := DumpLog(file, func(position int64, h *batch.Header, invalid error) error {
		if invalid != nil {
			return visit(nil, fmt.Errorf("%s has a corrupt batch at byte %d", name, position))
		}
		whole := make([]byte, h.Size()) // the checksum has confirmed the size
		if _, err := file.ReadAt(whole, position); err != nil {
			return err
		}
		return visit(whole, nil)
	})
	if err != nil {
		return err
	}
	size, err := file.Size()
	if err == nil && end < size {
		err = visit(nil, fmt.Errorf("%s has no valid batch from byte %d of %d", name, end, size))
	}
	return err
}

// Delete schedules the log for deletion by Dir.Sweep. It refuses a diverged log, because that
// directory is also the report of a loss.
func (s Stray) Delete() error {
	if strings.HasSuffix(s.Name, suffixDirDiverged) {
		return fmt.Errorf("%s is the report of a loss: accept the loss in topic %s first", s.Name, s.Topic)
	}
	if err := dropStray(s.dir, s.path(), s.dir.cfg.Path+"/"+s.stem+suffixDirDelete); err != nil {
		return fmt.Errorf("delete %s: %w", s.path(), err)
	}
	s.dir.requestSweep()
	return nil
}

// dropStray renames a directory, and queues it for Dir.Sweep.
func dropStray(d *Dir, from, to string) error {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	if err := d.retryWithBallast(func() error { return d.fs.Rename(from, to) }); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.retired = append(d.retired, to)
	return nil
}
