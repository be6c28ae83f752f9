// Package series reads and writes scheduled backups, whose format FORMAT.md describes. A series is a
// sequence of runs. Each run stores only new records, and can be read as a full backup in the format
// of package archive.
//
// The package's goroutines only send requests, and end before the call that started them returns. It
// must not know where the records come from. Everything that it reads from a store is untrusted.
package series

import (
	"bytes"
	"compress/gzip"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"cairn/engine/storage/backup/archive"
)

const (
	// magic begins a manifest. Its last character is the format's version.
	magic = "cairnsb1"
	// packBytes is the plaintext of a full pack. A larger batch gets a pack of its own.
	packBytes    = 4 << 20
	packBytesMax = archive.FrameBytesMax + 1<<20
	// documentBytesMax limits a manifest or an index, before and after decompression.
	documentBytesMax = 32 << 20
	numberDigits     = 10
	// signatureField is the ID and the length of a subfield in a gzip header (RFC 1952, 2.3.1.1).
	signatureField = "cs\x20\x00"
)

// The folders of a series.
const (
	runsFolder    = "runs"
	indexesFolder = "indexes"
	packsFolder   = "packs"
)

// ErrAltered means that an object does not have the content that was written.
var ErrAltered = errors.New("the object is altered")

// Key identifies a partition without revealing its topic's name.
type Key string

// KeyOf returns the key of a partition.
func KeyOf(topicID []byte, partition int) Key { return Key(fmt.Sprintf("%x-%d", topicID, partition)) }

// Ref names a pack or an index by the number of the run that wrote it, and its SHA-256.
type Ref string

func refOf(run int64, data []byte) Ref {
	return Ref(fmt.Sprintf("%0*d-%x", numberDigits, run, sha256.Sum256(data)))
}

// run returns the number of the run, or 0 if the reference is malformed.
func (r Ref) run() int64 {
	number, sum, _ := strings.Cut(string(r), "-")
	if len(sum) != 2*sha256.Size || strings.Trim(sum, "0123456789abcdef") != "" {
		return 0
	}
	return parseNumber(number)
}

func (r Ref) in(series, folder string) string { return series + "/" + folder + "/" + string(r) }

func parseNumber(text string) int64 {
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || len(text) != numberDigits {
		return 0
	}
	return int64(n)
}

func manifestName(series string, run int64) string {
	return fmt.Sprintf("%s/%s/%0*d", series, runsFolder, numberDigits, run)
}

// Run describes a completed run.
type Run struct {
	Series string `json:"series"`
	Number int64  `json:"run"`
	// Time is the consistency point.
	Time      time.Time `json:"time"`
	ClusterID string    `json:"cluster_id"`
	Topics    int       `json:"topics"`
	// Bytes is the size of the packs and indexes that the run has added.
	Bytes  int64 `json:"bytes"`
	Signed bool  `json:"signed"`
	// Behind counts the partitions that had no leader. They have the records of an earlier run.
	Behind int `json:"behind,omitempty"`
	// Omitted counts the topics that the connector's settings exclude.
	Omitted int `json:"omitted,omitempty"`
}

// manifest is the root of a run.
type manifest struct {
	Run
	// Metadata lists the packs of a compressed full backup without records.
	Metadata []Ref `json:"metadata"`
	// Sections, if present, says that each of these packs is one part (archive.Split), and of what.
	Sections   []string     `json:"sections,omitempty"`
	Partitions map[Key]head `json:"partitions"`
}

// head holds a partition's offsets, and the index with its newest link.
type head struct {
	archive.Range
	Index Ref `json:"index,omitempty"`
	// Copy is that of the partition's links.
	Copy int64 `json:"copy,omitempty"`
}

// index locates the records that were stored between two checkpoints.
type index struct {
	Packs []Ref        `json:"packs"`
	Links map[Key]link `json:"links"`
	// Layouts, if present, has an entry for each pack, which is zero unless its extents have seals.
	Layouts []layout `json:"layouts,omitempty"`

	encoded []byte // as it was read
}

// link has a partition's records from an offset on. It replaces what older links have there.
type link struct {
	From     int64    `json:"from"`
	Previous Ref      `json:"previous,omitempty"`
	Extents  []extent `json:"extents,omitempty"`
	// The remaining fields matter only if the index with the next link is lost. Copy is the run in which
	// the chain began, or 0 if that is unknown. Final is set if it differs from the result of final.
	Copy  int64  `json:"copy,omitempty"`
	Final *int64 `json:"final,omitempty"`
}

// final returns the offset from which the next link may have replaced this one.
func (l link) final() int64 {
	switch {
	case l.Final != nil:
		return *l.Final
	case len(l.Extents) > 0:
		return l.Extents[len(l.Extents)-1].End
	}
	return l.From
}

// extent is a sequence of batches in the plaintext of a pack.
type extent struct {
	archive.Range
	Pack     int `json:"pack"` // in index.Packs
	Position int `json:"position"`
	Bytes    int `json:"bytes"`
	// Times and Seal are absent in the runs of b0ad1b00.
	Times times  `json:"times,omitempty"`
	Seal  []byte `json:"seal,omitempty"`

	layout layout // of the pack, if there is a seal
}

// validate also gives the sealed extents their layouts.
func (x *index) validate() error {
	for key, l := range x.Links {
		for i := range l.Extents {
			e := &l.Extents[i]
			valid := e.Pack >= 0 && e.Pack < len(x.Packs) && e.Position >= 0 && e.Bytes > 0 && e.Bytes <= packBytesMax-e.Position
			if valid && e.Seal != nil && e.Pack < len(x.Layouts) {
				e.layout = x.Layouts[e.Pack]
			}
			if !valid || (e.Seal != nil && !e.layout.holds(e)) {
				return fmt.Errorf("%w: partition %.60q has an invalid extent", ErrAltered, key)
			}
		}
	}
	return nil
}

// encode returns compressed JSON.
func encode(v any) ([]byte, error) { return encodeSigned(v) }

// encodeSigned is like encode. The gzip header has a signature of the JSON for each key.
func encodeSigned(v any, signingKeys ...string) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	if len(text) > documentBytesMax {
		return nil, fmt.Errorf("the list of partitions has %d bytes, and the limit is %d", len(text), documentBytesMax)
	}
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	for _, key := range signingKeys {
		w.Extra = slices.Concat(w.Extra, []byte(signatureField), signature(key, text))
	}
	_, err = w.Write(text)
	err = errors.Join(err, w.Close())
	return b.Bytes(), err
}

// isSigned reports whether encodeSigned has written the data with this key.
func isSigned(data []byte, signingKey string) bool {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil || len(r.Extra) == 0 {
		return false
	}
	text, err := io.ReadAll(io.LimitReader(r, documentBytesMax))
	want := append([]byte(signatureField), signature(signingKey, text)...)
	for field := range slices.Chunk(r.Extra, len(want)) {
		if hmac.Equal(field, want) {
			return err == nil
		}
	}
	return false
}

func decode(data []byte, into any) error {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(r, documentBytesMax)).Decode(into)
	}
	if err != nil {
		return fmt.Errorf("%w: %.200q", ErrAltered, err.Error())
	}
	return nil
}

func signature(key string, body []byte) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(magic))
	mac.Write(body)
	return mac.Sum(nil)
}

// encodeManifest puts the first key's signature before the body, and the others into its header.
func encodeManifest(m *manifest, signingKeys ...string) ([]byte, error) {
	if len(signingKeys) == 0 {
		signingKeys = []string{""}
	}
	body, err := encodeSigned(m, signingKeys[1:]...)
	signed := append(signature(signingKeys[0], body), body...)
	sum := sha256.Sum256(signed)
	return bytes.Join([][]byte{[]byte(magic), sum[:], signed}, nil), err
}

// decodeManifest verifies the signature, unless all keys are empty.
func decodeManifest(data []byte, signingKeys ...string) (*manifest, error) {
	rest, known := bytes.CutPrefix(data, []byte(magic))
	if !known {
		return nil, fmt.Errorf("%w, or was written by a newer release of cairn", ErrAltered)
	}
	if len(rest) < 2*sha256.Size || sha256.Sum256(rest[sha256.Size:]) != [sha256.Size]byte(rest) {
		return nil, fmt.Errorf("%w: checksum mismatch", ErrAltered)
	}
	mac, body := rest[sha256.Size:2*sha256.Size], rest[2*sha256.Size:]
	if !signedByAny(signingKeys, func(key string) bool { return hmac.Equal(mac, signature(key, body)) || isSigned(body, key) }) {
		return nil, ErrOtherKey
	}
	m := new(manifest)
	return m, decode(body, m)
}
