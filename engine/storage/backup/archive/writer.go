package archive

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// treeFrameBytes is the size of the frames into which the clients' znodes are split.
const treeFrameBytes = 256 << 10

// Writer writes a backup. Call Begin, then Records and Start in the order of the partitions, and
// then End. The Writer does not validate its input.
type Writer struct{ frames frameWriter }

// NewWriter returns a Writer that writes to w. It makes several small writes for each frame.
func NewWriter(w io.Writer) *Writer { return &Writer{frameWriter{w: w, magic: Magic}} }

// Begin writes the manifest and the clients' znodes. The tree argument supplies the znodes in the
// format of package dump.
func (w *Writer) Begin(m *Manifest, tree io.Reader) error {
	w.frames.magic = m.magic()
	err := errors.Join(w.object(kindHeader, m.Header), objects(w, kindTopic, m.Topics), objects(w, kindOffsets, m.Offsets),
		objects(w, kindShares, m.Shares), objects(w, kindState, m.State))
	for buf := make([]byte, treeFrameBytes); err == nil; {
		n, readErr := io.ReadFull(tree, buf)
		last := readErr == io.EOF || readErr == io.ErrUnexpectedEOF
		if readErr != nil && !last {
			return fmt.Errorf("read the znodes: %w", readErr)
		}
		if err = w.frames.write(kindTree, buf[:n]); last {
			break
		}
	}
	return err
}

// Records writes complete record batches of a partition. The batches are borrowed until it returns.
func (w *Writer) Records(p Partition, batches []byte) error {
	head := binary.BigEndian.AppendUint32(nil, uint32(p.Topic))
	return w.frames.write(kindRecords, binary.BigEndian.AppendUint32(head, uint32(p.Index)), batches)
}

// Start raises a partition's log start offset above the one in the manifest. Use it if the records
// below that offset were deleted before the backup could read them.
func (w *Writer) Start(p Partition, offset int64) error {
	return w.object(kindStart, logStart{p, offset})
}

// End completes the backup.
func (w *Writer) End(notes []string) error { return w.object(kindEnd, trailer{notes}) }

// Fail ends an incomplete backup with the reason, which a Reader returns as its error.
func (w *Writer) Fail(reason error) error { return w.frames.write(kindFailure, []byte(reason.Error())) }

func (w *Writer) object(k kind, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode a frame of type %c: %w", k, err)
	}
	return w.frames.write(k, b)
}

func objects[T any](w *Writer, k kind, list []T) error {
	for i := range list {
		if err := w.object(k, &list[i]); err != nil {
			return err
		}
	}
	return nil
}
