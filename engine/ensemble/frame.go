package ensemble

import (
	"encoding/binary"
	"errors"
	"fmt"

	"cairn/engine/ensemble/quorum"
	"cairn/engine/ensemble/znode"
)

// A message between nodes consists of one byte for its kind, followed by the fields below. Integers
// are big-endian and 8 bytes long unless noted.
//
//	frameRaft      a raft message, as protobuf
//	frameForward   stream, sequence of the first write, incarnation; then for each write:
//	               request id, length (4 bytes), unstamped znode.Entry
//	frameRefused   incarnation, request id, reason (1 byte)
//	frameTouched   ids of active sessions
//	framePromises  for each member: raft id, highest committed index that it has acknowledged
//	frameTransfer  server id of the requested leader
//	frameClaim     raft id, name of the disk that uses this raft id
//	frameState     term, highest supported rules version (4 bytes), build name
//	frameDigest    index, digest of the sender's tree
//	frameDiffers   index, correct digest; sent to a node whose tree has diverged
//	frameSnapshotRequest       index and digest from frameDiffers (0 after a restart), lowest usable
//	               snapshot index
//	frameWaiting   doublings of the sender's timeouts (1 byte); the response to a pre-vote that
//	               they make it ignore. Releases that do not know it drop it.
//
// A snapshot file is accompanied by frameRaft or, in response to frameSnapshotRequest, by:
//
//	frameTree      index, term
//
// The leader proposes the writes of a stream in sequence order, starting at 0. If one is missing,
// it rejects the rest, and the sender opens a new stream. A session's writes therefore stay in
// order even if messages are lost.
const (
	frameRaft = 1 + iota // 0 is reserved for the transport
	frameForward
	frameRefused
	frameTouched
	frameState
	frameClaim
	frameDigest
	frameDiffers
	frameSnapshotRequest
	frameTree
	frameTransfer
	framePromises
	frameWaiting
)

// peerFrame is a decoded message of any kind other than frameRaft.
type peerFrame struct {
	kind             byte
	stream, sequence uint64
	from             origin // nodeID is filled in by the receiver
	writes           []forwarded
	reason           error
	sessions         []int64
	raft             uint64
	disk             string
	promises         map[uint64]uint64
	term             uint64
	rules            uint32
	build            string
	index, digest    uint64
	least            uint64
	doublings        int
}

// forwarded is a write forwarded by another node.
type forwarded struct {
	request uint64
	entry   *znode.Entry
}

var errPeerFrame = errors.New("malformed message")

// decodePeer decodes a message other than frameRaft. The result may alias b.
func decodePeer(b []byte) (*peerFrame, error) {
	f := &peerFrame{kind: b[0]}
	b = b[1:]
	word := func() (v uint64) {
		if len(b) < 8 {
			return 0
		}
		v, b = binary.BigEndian.Uint64(b), b[8:]
		return v
	}
	switch {
	case f.kind == frameForward && len(b) >= 3*8:
		f.stream, f.sequence, f.from.incarnation = word(), word(), word()
		return f, f.decodeWrites(b)
	case f.kind == frameRefused && len(b) == 2*8+1:
		f.from.incarnation, f.from.request = word(), word()
		f.reason = refusals[min(int(b[0]), len(refusals)-1)]
		return f, nil
	case f.kind == frameTouched && len(b)%8 == 0:
		f.sessions = make([]int64, len(b)/8)
		for i := range f.sessions {
			f.sessions[i] = int64(word())
		}
		return f, nil
	case f.kind == frameState:
		return f, decodeState(f, b)
	case (f.kind == frameDigest || f.kind == frameDiffers) && len(b) == 2*8, f.kind == frameSnapshotRequest && len(b) == 3*8:
		f.index, f.digest, f.least = word(), word(), word()
		return f, nil
	case f.kind == framePromises && len(b)%16 == 0 && len(b) <= 16*quorum.ServersMax:
		f.promises = map[uint64]uint64{}
		for len(b) > 0 {
			id := word()
			f.promises[id] = word()
		}
		return f, nil
	case f.kind == frameWaiting && len(b) == 1:
		f.doublings = min(int(b[0]), doublingsMax)
		return f, nil
	case f.kind == frameTransfer && len(b) == 8:
		f.raft = word()
		return f, nil
	case f.kind == frameClaim && len(b) > 8 && len(b) <= 8+64:
		f.raft = word()
		f.disk = string(b)
		return f, nil
	}
	return f, fmt.Errorf("%w: kind %d, length %d", errPeerFrame, f.kind, len(b))
}

// forwardHead is the size of a forwarded write's header: its request id and its length.
const forwardHead = 8 + 4

func (f *peerFrame) decodeWrites(b []byte) error {
	for len(b) > 0 {
		if len(b) < forwardHead || len(f.writes) == gatherEntriesMax {
			return fmt.Errorf("%w: unexpected data after forwarded write %d (length %d)", errPeerFrame, len(f.writes), len(b))
		}
		w := forwarded{binary.BigEndian.Uint64(b), &znode.Entry{}}
		n := uint64(binary.BigEndian.Uint32(b[8:]))
		if b = b[forwardHead:]; n > uint64(len(b)) {
			return fmt.Errorf("%w: forwarded write has length %d, but the remaining length is %d", errPeerFrame, n, len(b))
		}
		if err := w.entry.Unmarshal(b[:n]); err != nil {
			return err
		}
		f.writes, b = append(f.writes, w), b[n:]
	}
	return nil
}

// buildBytesMax is the maximum length of a build name.
const buildBytesMax = 64

// decodeState decodes the body of a frameState message.
func decodeState(f *peerFrame, b []byte) error {
	if len(b) < 8+4 || len(b) > 8+4+buildBytesMax {
		return fmt.Errorf("%w: node state has the invalid length %d", errPeerFrame, len(b))
	}
	f.term, f.rules, f.build = binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]), string(b[12:])
	return nil
}

// words encodes a frame whose fields are all 8-byte integers.
func words(kind byte, values ...uint64) []byte {
	b := []byte{kind}
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

// refusals lists the reasons for rejecting a forwarded write, indexed by their wire code. Each of
// them guarantees that the write was not proposed.
var refusals = []error{ErrNotLeader, ErrNoQuorum, ErrFull, ErrTreeFull, ErrTooLarge}

func refusalNumber(err error) byte {
	for i, known := range refusals {
		if errors.Is(err, known) {
			return byte(i)
		}
	}
	return 0
}
