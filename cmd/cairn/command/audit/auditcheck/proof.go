package auditcheck

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/tlog"
)

const proofHeader = "c2sp.org/tlog-proof@v1"

// Proof shows that a record is in the tree of a checkpoint. Its fields are text, as a cluster sends them.
type Proof struct {
	Leaf       string // base64
	Index      int64
	Hashes     []string
	Checkpoint string
}

// String returns the proof in the format of c2sp.org/tlog-proof, with the leaf as its extra data.
func (p *Proof) String() string {
	lines := append([]string{proofHeader, "extra " + p.Leaf, "index " + strconv.FormatInt(p.Index, 10)}, p.Hashes...)
	return strings.Join(lines, "\n") + "\n\n" + p.Checkpoint
}

// ParseProof is the inverse of String. Line ends and indentation do not matter.
func ParseProof(text string) (*Proof, error) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	head, checkpoint, _ := strings.Cut(strings.Join(lines, "\n"), "\n\n")
	if lines = strings.Split(head, "\n"); len(lines) < 3 || lines[0] != proofHeader {
		return nil, errors.New("not a proof of `cairn audit prove`, which begins with " + proofHeader)
	}
	leaf, hasLeaf := strings.CutPrefix(lines[1], "extra ")
	number, hasIndex := strings.CutPrefix(lines[2], "index ")
	index, err := strconv.ParseInt(number, 10, 64)
	if !hasLeaf || !hasIndex || err != nil {
		return nil, errors.New("the proof lacks its record or its index")
	}
	return &Proof{leaf, index, lines[3:], checkpoint + "\n"}, nil
}

// Verify checks the proof, and returns the record and the checkpoint that it connects.
func (p *Proof) Verify(key Key) (*Record, *Checkpoint, error) {
	c, err := key.Open(p.Checkpoint)
	if err != nil {
		return nil, nil, fmt.Errorf("the proof's checkpoint: %w", err)
	}
	hashes, err := ParseHashes(p.Hashes)
	if err != nil {
		return nil, nil, err
	}
	leaf, err := base64.StdEncoding.DecodeString(p.Leaf)
	r, ok := parseLeaf(leaf)
	if err != nil || !ok {
		return nil, nil, errors.New("the proof's record is malformed")
	}
	if tlog.CheckRecord(hashes, c.Size, c.Root, p.Index, tlog.RecordHash(leaf)) != nil {
		return nil, nil, failf("the proof does not lead from its record to the checkpoint %s", c.describe())
	}
	return r, c, nil
}
