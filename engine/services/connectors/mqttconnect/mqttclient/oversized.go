package mqttclient

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"cairn/platform/vfs"
)

// MQTT gives a subscriber no way to refuse a message and leave it with the broker:
//
//   - A broker silently discards what exceeds the client's Maximum Packet Size (MQTT 5, section
//     3.1.2.11.4), and does not send a message again after a negative PUBACK (section 4.4).
//   - Version 3.1.1 has neither. A message that is not acknowledged returns first on each connection
//     (section 4.4), and so blocks the session.
//
// So the client receives every message. One that exceeds its memory passes through a file.

// Oversized describes the payload of a message above Config.PacketBytesMax.
type Oversized struct {
	Size   int
	SHA256 [sha256.Size]byte
	// Content has the whole payload, until Client.Ack or Client.Close. It is nil if Config.Spool has
	// given no file.
	Content io.ReaderAt
}

// readOversized reads a payload of which start has arrived, and unread bytes are still to come.
// resent means that the broker sends the message again if the connection ends.
func (in *inlet) readOversized(start []byte, unread int, resent bool) (*Oversized, error) {
	o := &Oversized{Size: len(start) + unread}
	file, err := in.openSpool(o.Size)
	if err != nil && resent {
		return nil, fmt.Errorf("keep an MQTT message of %d bytes: %w", o.Size, err)
	}
	hash := sha256.New()
	var to io.Writer = hash
	if file != nil {
		o.Content = file
		to = io.MultiWriter(hash, io.NewOffsetWriter(file, 0))
	}
	if _, err := io.CopyN(to, io.MultiReader(bytes.NewReader(start), in.from), int64(o.Size)); err != nil {
		in.closeSpool()
		return nil, fmt.Errorf("receive an MQTT message of %d bytes: %w", o.Size, err)
	}
	hash.Sum(o.SHA256[:0])
	return o, nil
}

// openSpool returns the result of Config.Spool. The window admits one oversized message at a time.
func (in *inlet) openSpool(size int) (vfs.File, error) {
	if in.cfg.Spool == nil {
		return nil, nil
	}
	file, err := in.cfg.Spool(size)
	if file == nil {
		return nil, err
	}
	in.spool.Store(&file)
	if in.ctx.Err() != nil { // Client.Close may have missed the file
		in.closeSpool()
		return nil, net.ErrClosed
	}
	return file, nil
}

func (in *inlet) closeSpool() {
	if file := in.spool.Swap(nil); file != nil {
		_ = (*file).Close() // its content is no longer needed
	}
}

// propertiesOf returns the properties with which rest begins, including their length. They must
// have passed readProperties.
func propertiesOf(rest []byte) []byte {
	size, n := binary.Uvarint(rest)
	return rest[:n+int(size)]
}

// countedSpool counts the reads of a payload as traffic. The client reads no further message until
// the payload is stored, and keepAlive must not take that for a dead connection.
type countedSpool struct {
	content  io.ReaderAt
	received *atomic.Int64
}

// ReadAt implements io.ReaderAt.
func (s countedSpool) ReadAt(p []byte, at int64) (int, error) {
	s.received.Add(int64(len(p)))
	return s.content.ReadAt(p, at)
}
