package seglog

import (
	"encoding/binary"
	"errors"

	"cairn/engine/kafka/batch"
)

// headerFor returns the position and the unverified header of the first batch in a segment whose
// last offset is at or beyond offset. ok is false if there is none, or if damage hides it.
func (v View) headerFor(s *segment, offset int64) (position int64, h batch.Header, ok bool) {
	file, err := s.files.open(suffixLog)
	if err != nil {
		return 0, h, false
	}
	defer file.Release()
	buf := make([]byte, chunkSize)
	from, err := v.checkedFloor(s, file.File(), offset, buf)
	size, _ := v.extent(s)
	r := newBatchReader(file.File(), from, size, buf)
	for ok = err == nil; ok; {
		if ok, _ = r.next(); ok && r.h.LastOffset() >= offset {
			break
		}
	}
	return r.pos, r.h, ok
}

// epochBefore returns the unverified leader epoch of the batch before a segment, or -1.
func (v View) epochBefore(s *segment) int32 {
	if i := segmentFor(v.segs, s.base-1); i >= 0 {
		if _, h, ok := v.headerFor(v.segs[i], s.base-1); ok {
			return h.LeaderEpoch
		}
	}
	return -1
}

// Header returns the unverified header of the batch that contains offset. ok is false if there is
// no such batch, or if damage hides it.
func (s *Salvage) Header(offset int64) (h batch.Header, ok bool) {
	if i := segmentFor(s.view.segs, offset); i >= 0 {
		_, h, ok = s.view.headerFor(s.view.segs[i], offset)
	}
	return h, ok && h.BaseOffset <= offset
}

// SetEpoch durably overwrites the leader epoch of a batch that Header has returned. A leader-epoch
// checkpoint that covers the batch may have been derived from the wrong epoch, so it is removed, and
// Open rebuilds it.
func (s *Salvage) SetEpoch(h batch.Header, epoch int32) error {
	l, seg := s.view.log, s.view.segs[segmentFor(s.view.segs, h.BaseOffset)]
	position, found, ok := s.view.headerFor(seg, h.BaseOffset)
	if !ok || found != h {
		return &CorruptionError{seg.files.logName, position, errors.New("the batch changed during the repair")}
	}
	if s.EpochFor(h.BaseOffset) >= 0 {
		if err := s.dropEpochs(); err != nil {
			return err
		}
	}
	file, err := seg.files.open(suffixLog)
	if err != nil {
		return l.dir.check("open segment", err)
	}
	defer file.Release()
	if _, err = file.File().WriteAt(binary.BigEndian.AppendUint32(nil, uint32(epoch)), position+epochPosition); err == nil {
		err = synced(file.File().Sync())
	}
	return l.dir.check("correct a leader epoch", err)
}

func (s *Salvage) dropEpochs() error {
	l := s.view.log
	s.view.epochs = nil
	return l.dir.check("remove leader epochs", errors.Join(s.removeFile(l.path+"/"+nameEpochs), syncDir(l.dir.fs, l.path)))
}
