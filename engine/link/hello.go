package link

import (
	"encoding/binary"
	"errors"
	"io"
)

// The wire format. Integers are big-endian. A connection starts with a handshake message, the
// hello. The receiver responds with one byte, the verdict, which accepts or rejects the connection.
//
//	bytes  field
//	8      "CAIRNLNK"
//	1      version (4)
//	1      protocol
//	1      kind
//	8      id of the sending node
//	8      id of the receiving node
//	8      id of the sending process: "REL", its release number, and 4 random bytes
//	1 + n  length and name of the cluster
//	1 + n  length and id of the ensemble
//
// Releases 2 to 6 send a process id of 8 random bytes. Release 1 sends and accepts only version 3.
//
// What follows the hello depends on the kind of connection:
//
//   - Bulk or urgent (Link.Send): messages, each a 4-byte length and the payload. A length of 0 is
//     a heartbeat, which the receiver acknowledges with one byte.
//   - Stream (Link.Stream): a header in the format of a message, an 8-byte size and the payload.
//     The receiver responds with one byte, which is 0 if it accepted the whole stream.
//   - Request (Link.Request): one message in each direction, after which the connection is closed.
//   - Pipe (Link.Open): any bytes that the protocol's handlers exchange.

const (
	helloMagic      = "CAIRNLNK"
	helloVersion    = 4
	helloBytes      = 8 + 1 + 1 + 1 + 8 + 8 + 8 + 1
	clusterMax      = 255
	responseProbe   = 0xA5
	responseRefused = 1 // the handler rejected the stream
)

// kind is the type of a connection.
type kind uint8

const (
	kindBulk kind = iota
	kindUrgent
	kindStream
	kindRequest
	kindPipe
	kinds
)

// hello is the first message on a connection. It identifies the sender.
type hello struct {
	protocol Protocol
	kind     kind
	from, to uint64
	process  uint64 // id that the sender's process generated at startup
	cluster  string
	ensemble string // id of the sender's ensemble; empty if not known yet
}

func (h hello) append(b []byte) []byte {
	b = append(append(b, helloMagic...), helloVersion, byte(h.protocol), byte(h.kind))
	b = binary.BigEndian.AppendUint64(b, h.from)
	b = binary.BigEndian.AppendUint64(b, h.to)
	b = binary.BigEndian.AppendUint64(b, h.process)
	b = append(append(b, byte(len(h.cluster))), h.cluster...)
	return append(append(b, byte(len(h.ensemble))), h.ensemble...)
}

var errWrongProtocol = errors.New("the other end does not speak cairn's inter-node protocol")

// readHello reads exactly one hello from r.
func readHello(r io.Reader) (hello, error) {
	var b [helloBytes]byte
	const version = len(helloMagic) // offset of the version byte
	if _, err := io.ReadFull(r, b[:version]); err != nil {
		return hello{}, err
	}
	// Check the magic before reading on: a client of another protocol may never send enough bytes
	// for a full hello.
	if string(b[:version]) != helloMagic {
		return hello{}, errWrongProtocol
	}
	if _, err := io.ReadFull(r, b[version:version+1]); err != nil {
		return hello{}, err
	}
	if b[version] != helloVersion { // the layout of the rest is unknown
		return hello{}, verdictVersion
	}
	if _, err := io.ReadFull(r, b[version+1:]); err != nil {
		return hello{}, err
	}
	if kind(b[10]) >= kinds {
		return hello{}, errWrongProtocol
	}
	h := hello{protocol: Protocol(b[9]), kind: kind(b[10]),
		from: binary.BigEndian.Uint64(b[11:]), to: binary.BigEndian.Uint64(b[19:]), process: binary.BigEndian.Uint64(b[27:])}
	var err error
	if h.cluster, err = readText(r, b[helloBytes-1]); err != nil {
		return h, err
	}
	if _, err = io.ReadFull(r, b[:1]); err == nil {
		h.ensemble, err = readText(r, b[0])
	}
	return h, err
}

func readText(r io.Reader, length byte) (string, error) {
	b := make([]byte, length)
	_, err := io.ReadFull(r, b)
	return string(b), err
}

// verdict is the one-byte response to a connection's hello (its handshake message). It accepts the
// connection, or gives the reason for rejecting it.
type verdict uint8

const (
	verdictOK verdict = iota
	verdictVersion
	verdictWrongNode
	verdictCluster
	verdictProtocol
	verdictUnknown
	verdictEnsemble   // the two nodes have different ensemble ids
	verdictUnnamed    // one of the two nodes does not know its ensemble id yet
	verdictKey        // the sender did not authenticate with the key that the cluster lists for it
	verdictDouble     // another live process uses the same node id and key
	verdictSuperseded // like verdictKey, and the sender's ensemble has been recovered without it
)

// ErrSuperseded means that the other node rejects this node's key, and has this node's ensemble id
// among those of SetFormerEnsembles.
var ErrSuperseded error = verdictSuperseded

// Is makes the refusal of an unknown protocol match errors.ErrUnsupported.
func (v verdict) Is(target error) bool {
	return v == verdictProtocol && target == errors.ErrUnsupported
}

// Error describes the verdict from the point of view of the dialing node.
func (v verdict) Error() string {
	switch v {
	case verdictVersion:
		return "the other node uses an incompatible version of the inter-node protocol"
	case verdictWrongNode:
		return "a different node responds at this address: two nodes have swapped addresses, or share a node id"
	case verdictCluster:
		return "the other node belongs to another cluster"
	case verdictProtocol:
		return "the other node does not support this protocol"
	case verdictEnsemble:
		return "the other node belongs to another cluster: one of the two data directories comes from there"
	case verdictUnnamed:
		return "one of the two nodes does not know its cluster's ID yet"
	case verdictDouble:
		return "another machine with the same key is already connected: one machine's disk is a copy of the other's"
	case verdictSuperseded:
		return "the cluster was recovered without the connecting node, and has removed that node"
	case verdictKey:
		return "the cluster authenticates its nodes by key, and the connecting node did not present a key that the cluster knows"
	}
	return "the connecting node is not in the other node's list of nodes"
}
