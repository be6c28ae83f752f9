package audit

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

// Paths of the znodes.
const (
	Root     = "/cairn/secret/audit"
	KeyPath  = Root + "/key"
	Heads    = Root + "/heads"
	Subtrees = Root + "/subtrees"
)

// levelMax keeps every index far from an overflow.
const levelMax = 56

var errSubtrees = errors.New("invalid list of subtrees")

// Name returns the name of a partition's znodes below Heads and Subtrees.
func Name(topic string, partition int32) string { return topic + "-" + strconv.Itoa(int(partition)) }

// TopicOf returns the topic in a result of Name.
func TopicOf(name string) string { return name[:max(strings.LastIndexByte(name, '-'), 0)] }

type head struct {
	State
	TopicID []byte `json:"topic_id"`
	Start   int64  `json:"start"`
	Tail    []byte `json:"tail,omitempty"`
}

// Encode returns the data of the state's two znodes. The argument is that of Step.Subtrees.
func (s *State) Encode(subtrees int) (headData, subtreesData []byte) {
	list, level := s.Tree.Subtrees, s.Tree.level(subtrees)
	stable := len(list)
	for stable > 0 && list[stable-1].Level < level {
		stable--
	}
	headData, _ = json.Marshal(head{*s, s.TopicID[:], s.Tree.Start, appendSubtrees(nil, list[stable:])}) // cannot fail before the year 10000
	return headData, appendSubtrees(nil, list[:stable])
}

func appendSubtrees(b []byte, list []Subtree) []byte {
	for _, s := range list {
		b = append(binary.AppendUvarint(append(b, byte(s.Level)), uint64(s.Offset)), s.Hash[:]...)
	}
	return b
}

// Decode is the inverse of Encode. It returns the zero state if there is no head.
func Decode(headData, subtreesData []byte) (State, error) {
	var h head
	if len(headData) == 0 {
		return State{}, nil
	}
	if err := json.Unmarshal(headData, &h); err != nil {
		return State{}, fmt.Errorf("invalid audit state: %w", err)
	}
	s := h.State
	s.Tree.Start = h.Start
	err := errors.Join(s.Tree.decode(subtreesData), s.Tree.decode(h.Tail))
	if i := s.Tree.containing(h.Start); err == nil && h.Start != s.Tree.Size() && (i == len(s.Tree.Subtrees) || s.Tree.Subtrees[i].Index != h.Start) {
		err = errSubtrees
	}
	if err == nil && (copy(s.TopicID[:], h.TopicID) != len(s.TopicID) || !strings.HasPrefix(s.Checkpoint, s.text()+"\n")) {
		err = errors.New("it does not match its checkpoint")
	}
	if err != nil {
		return State{}, fmt.Errorf("invalid audit state: %w", err)
	}
	return s, nil
}

// Summarize decodes a head alone. The state has no subtrees, and is not validated.
func Summarize(headData []byte) (State, error) {
	var h head
	err := json.Unmarshal(headData, &h)
	h.Tree.Start = h.Start
	copy(h.State.TopicID[:], h.TopicID)
	return h.State, err
}

func (t *Tree) decode(b []byte) error {
	for len(b) > 0 {
		offset, n := binary.Uvarint(b[1:])
		s := Subtree{Level: int(b[0]), Index: t.Size(), Offset: int64(offset)}
		if n <= 0 || offset > math.MaxInt64 || len(b) < 1+n+tlog.HashSize || s.Level > levelMax || s.Index&(1<<s.Level-1) != 0 || s.end() > 1<<levelMax {
			return errSubtrees
		}
		b = b[1+n+copy(s.Hash[:], b[1+n:]):]
		t.Subtrees = append(t.Subtrees, s)
	}
	return nil
}

// MarkRestored validates a state from a backup, and returns the head with which it is restored.
func MarkRestored(headData, subtreesData []byte) ([]byte, error) {
	var h head
	if _, err := Decode(headData, subtreesData); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(headData, &h); err != nil {
		return nil, fmt.Errorf("invalid audit state: %w", err)
	}
	h.FromBackup = true
	return json.Marshal(h)
}

// ParseKey parses the data of KeyPath: the private and the public key, on a line each.
func ParseKey(data []byte) (signer note.Signer, public string, err error) {
	private, public, _ := strings.Cut(string(data), "\n")
	if signer, err = note.NewSigner(private); err == nil {
		_, err = note.NewVerifier(public)
	}
	if err != nil {
		return nil, "", fmt.Errorf("invalid audit key: %w", err)
	}
	return signer, public, nil
}
