package order

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"cairn/engine/api"
)

const (
	// partBytes is two seconds' worth of a site's quota.
	partBytes = 16 << 10
	partKey   = "%d %s %d %d" // the order's serial, the reply's name, the part's index, and the number of parts
	// repliesMax limits the incomplete replies that an Assembler keeps.
	repliesMax = 32
)

// Reply is a node's response to a query. It is sent as a line of JSON and the archive,
// encrypted and then cut into records.
type Reply struct {
	Node int32 `json:"node"`
	// Quorum is false if other nodes may reply too.
	Quorum bool          `json:"quorum"`
	Error  string        `json:"error,omitempty"`
	Plan   *api.SitePlan `json:"plan,omitempty"`
	// Findings are those that were acknowledged or, if the order selects none, that can be.
	Findings []api.Finding `json:"findings,omitempty"`
	// Archive is a support bundle.
	Archive []byte `json:"-"`
}

// Part is a record of a reply.
type Part struct{ Key, Value []byte }

// Parts returns the records of the reply to an order.
func (r *Reply) Parts(serial int64, recipient string) (parts []Part, _ error) {
	encrypted, err := Encrypt(slices.Concat(encode(r), []byte("\n"), r.Archive), recipient)
	if len(encrypted) > ReplyBytesMax {
		tooLarge := Reply{Node: r.Node, Quorum: r.Quorum, Error: fmt.Sprintf("the reply exceeds the limit of %d KiB", ReplyBytesMax>>10)}
		return tooLarge.Parts(serial, recipient)
	}
	name, values := Sum(encrypted)[:16], slices.Collect(slices.Chunk(encrypted, partBytes))
	for i, value := range values {
		parts = append(parts, Part{fmt.Appendf(nil, partKey, serial, name, i, len(values)), value})
	}
	return parts, err
}

// Assembler collects the replies to one order from untrusted records.
type Assembler struct {
	Serial   int64
	Identity string // for Body.ReplyTo

	parts map[string][][]byte
}

// Add returns the reply that a record completes, or nil. It keeps the record's value.
func (a *Assembler) Add(p Part) *Reply {
	var serial int64
	var name string
	var index, count int
	_, err := fmt.Sscanf(string(p.Key), partKey, &serial, &name, &index, &count)
	if err != nil || serial != a.Serial || count > ReplyBytesMax/partBytes || len(p.Value) > partBytes || index != len(a.parts[name]) {
		return nil
	}
	if a.parts == nil || len(a.parts) > repliesMax {
		a.parts = map[string][][]byte{}
	}
	a.parts[name] = append(a.parts[name], p.Value)
	if index+1 < count {
		return nil
	}
	plain, err := Decrypt(slices.Concat(a.parts[name]...), a.Identity)
	delete(a.parts, name)
	line, archive, _ := bytes.Cut(plain, []byte("\n"))
	r := &Reply{Archive: archive}
	if err != nil || json.Unmarshal(line, r) != nil {
		return nil
	}
	return r
}
