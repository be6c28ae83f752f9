// Package order is the format of the orders that a fleet's owner sends to a site, and of the site's
// replies. They pass through the centre, which can neither read nor forge them.
//
// An order is one record in the site's topic, with its kind as the key:
//
//	cairn fleet order 1\n
//	{"site":…,"cluster_id":…,"centre_id":…,"kind":…,"serial":…,"id":…,"sha256":…}\n
//	\n
//	— KEY-NAME SIGNATURE\n     a signed note (c2sp.org/signed-note) ends here
//	\0
//	the Body as JSON, encrypted with age for the site; sha256 is the hash of these bytes
//
// Nothing is decrypted before the signature has been verified. The package does no I/O, reads no
// clock and starts no goroutine.
package order

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/note"

	"cairn/engine/api"
)

// The kinds of orders. The newest order of a kind replaces the earlier ones.
const (
	Apply    = "apply"
	Update   = "update"
	Rotate   = "rotate"
	Diff     = "diff"
	Diagnose = "diagnose"
	// Link is like Apply, for a file that has only the table [fleet].
	Link        = "link"
	Acknowledge = "acknowledge"
	// Unknown stands for a record of none of these kinds.
	Unknown = "unknown"
)

// Version is the value of api.FleetReport.OrderVersion with which a site accepts Link, Acknowledge and
// Body.RestoreAccess.
const Version = 2

// VersionEncryptedModels is the value with which a site also accepts Blob.Key.
const VersionEncryptedModels = 3

// Kinds returns the kinds of orders.
func Kinds() []string { return []string{Apply, Update, Rotate, Diff, Diagnose, Link, Acknowledge} }

// IsQuery reports whether orders of a kind run at once, and end with a reply.
func IsQuery(kind string) bool { return kind == Diff || kind == Diagnose || kind == Acknowledge }

// HasTrial reports whether orders of a kind apply a file.
func HasTrial(kind string) bool { return kind == Apply || kind == Link }

// The values of api.FleetOrder.State.
const (
	Received  = "received"
	Waiting   = "waiting"
	Trial     = "trial"
	Kept      = "kept"
	Refused   = "refused"  // the order is genuine, and the site cannot carry it out
	Reverted  = "reverted" // the site has tried the order, and has gone back
	Cancelled = "cancelled"
	Rejected  = "rejected" // the record is not a new, genuine order for this site
)

// Causes with a meaning for the command line.
const (
	// Unchanged is the cause of a site file that was kept without a trial.
	Unchanged = "the site already matched the file"
	// Overwritten is the cause of a site file that was kept, and is no longer the last one applied.
	Overwritten = "another site file has since been applied at the site"
	// Unreadable begins the cause of an entry that stands for the site's whole topic.
	Unreadable = "the site cannot read its orders"
)

// Active reports whether a site still works on an order in this state.
func Active(state string) bool { return state == Received || state == Waiting || state == Trial }

// Failed reports whether a state needs the owner's attention.
func Failed(state string) bool { return state == Refused || state == Reverted || state == Rejected }

// Outdated reports whether a site has rejected a genuine order of the past. That is to be expected
// after a restore of the site or of the centre.
func Outdated(o api.FleetOrder) bool {
	return o.State == Rejected && (o.Cause == ErrReplayed.Error() || o.Cause == ErrOtherCluster.Error())
}

const (
	// BytesMax limits a sealed order.
	BytesMax = 512 << 10
	// ReplyBytesMax limits an encrypted reply.
	ReplyBytesMax = 1 << 20

	firstLine    = "cairn fleet order 1\n"
	noteBytesMax = 4 << 10
)

// The reasons to reject an order. They quote nothing from it.
var (
	ErrTooLarge     = fmt.Errorf("it exceeds the limit of %d KiB", BytesMax>>10)
	ErrFormat       = errors.New("it is not an order, or has the format of a later release")
	ErrKey          = errors.New("it is not signed by a key in orders.keys")
	ErrAltered      = errors.New("it was altered after it was signed")
	ErrOtherSite    = errors.New("it is for another site")
	ErrOtherCluster = errors.New("it is for another cluster, such as this site before a restore")
	ErrReplayed     = errors.New("the site has already received a later order, or another one with this serial")
)

// Header is the signed and readable part of an order.
type Header struct {
	Site string `json:"site"`
	// ClusterID keeps a restored copy of a site from running the original's orders.
	ClusterID string `json:"cluster_id"`
	// CentreID is the cluster ID of the centre that the order was sent to, or "".
	CentreID string `json:"centre_id,omitempty"`
	Kind     string `json:"kind"`
	// Serial increases with each order for the site.
	Serial int64 `json:"serial"`
	// ID is the result of Signer.ID. It tells an order that was sent twice from two orders that have
	// the same serial.
	ID string `json:"id"`
	// Sum is set by Seal.
	Sum string `json:"sha256"`
}

// Restored reports whether a centre has the order from the backup of another cluster. Such an order
// counts as lost, because the backup lacks any later order that has replaced or cancelled it.
func (h *Header) Restored(centreID string) bool { return h.CentreID != "" && h.CentreID != centreID }

// Body is the secret part of an order. The zero value cancels the last order of its kind.
type Body struct {
	// Site is the file of Apply, Link and Diff, and Blobs has its models.
	Site *api.SiteRequest `json:"site,omitempty"`
	// TrialSeconds is how long the site must be healthy before it keeps the file.
	TrialSeconds int32 `json:"trial_seconds,omitempty"`
	// RestoreAccess lets a trial give locked-out users their old passwords and rights back.
	RestoreAccess bool `json:"restore_access,omitempty"`
	// Findings has the codes and the subjects that Acknowledge selects.
	Findings []string `json:"findings,omitempty"`
	// Update has a blob for each of its files.
	Update *api.ClusterUpdateRequest `json:"update,omitempty"`
	Blobs  []Blob                    `json:"blobs,omitempty"`
	// Link has the settings of [fleet] that Rotate replaces.
	Link map[string]string `json:"link,omitempty"`
	// ReplyTo is the age recipient for the reply to a query. The centre never learns it, and
	// so cannot forge a reply.
	ReplyTo string `json:"reply_to,omitempty"`
}

// Cancels reports whether the body gives an order of this kind nothing to do.
func (b *Body) Cancels(kind string) bool {
	switch kind {
	case Apply, Link:
		return b.Site == nil
	case Update:
		return b.Update == nil
	case Rotate:
		return len(b.Link) == 0
	case Diff:
		return b.Site == nil || b.ReplyTo == ""
	}
	return b.ReplyTo == ""
}

// Seal encrypts an order for a site's recipient, and signs it. The error may wrap ErrTooLarge.
func (s *Signer) Seal(h Header, body *Body, recipient string) ([]byte, error) {
	encrypted, err := Encrypt(encode(body), recipient)
	if err != nil {
		return nil, err
	}
	h.Sum = Sum(encrypted)
	signed, err := note.Sign(&note.Note{Text: firstLine + string(encode(h)) + "\n"}, s.signer)
	sealed := slices.Concat(signed, []byte{0}, encrypted)
	if len(sealed) > BytesMax {
		return nil, fmt.Errorf("the order has %d KiB: %w", len(sealed)>>10, ErrTooLarge)
	}
	return sealed, err
}

// Receiver is what a site needs to open its orders.
type Receiver struct {
	Site, ClusterID string
	CentreID        string   // the cluster ID of the centre that has delivered the orders
	Keys            []string // the owner's public keys
	Identity        string
}

// Verify checks that a record with the key kind is the owner's order for this site. The error is one
// of this package's. The header is then only what the record claims.
func (r *Receiver) Verify(kind string, sealed []byte) (h Header, _ error) {
	if len(sealed) > BytesMax {
		return h, ErrTooLarge
	}
	signed, encrypted, _ := bytes.Cut(sealed, []byte{0})
	rest, ok := bytes.CutPrefix(signed, []byte(firstLine))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	if !ok || len(signed) > noteBytesMax || json.Unmarshal(line, &h) != nil {
		return Header{}, ErrFormat
	}
	_, err := note.Open(signed, verifiersOf(r.Keys))
	_, unknown := errors.AsType[*note.UnverifiedNoteError](err)
	switch {
	case unknown:
		return h, ErrKey
	case err != nil, h.Sum != Sum(encrypted), h.Kind != kind:
		return h, ErrAltered
	case h.Site != r.Site:
		return h, ErrOtherSite
	case h.ClusterID != r.ClusterID:
		return h, ErrOtherCluster
	}
	return h, nil
}

// Open decrypts an order that Verify has accepted. It refuses an unknown field, which may be a
// condition that a later release has added.
func (r *Receiver) Open(sealed []byte) (*Body, error) {
	_, encrypted, _ := bytes.Cut(sealed, []byte{0})
	text, err := Decrypt(encrypted, r.Identity)
	if err != nil {
		return nil, errors.New("it is encrypted for another orders.identity; link the site with the output of the last `cairn fleet add` " +
			"unless you already have, and then send the order again with --again, or run `cairn fleet cancel`")
	}
	body, decoder := &Body{}, json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if decoder.Decode(body) != nil { // the error might quote a secret
		return nil, errors.New("it needs a later release at the site")
	}
	return body, nil
}

// Sum returns a SHA-256 in hexadecimal.
func Sum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// IsSum reports whether a text can be a result of Sum.
func IsSum(text string) bool {
	return len(text) == 2*sha256.Size && strings.Trim(text, "0123456789abcdef") == ""
}

func encode(v any) []byte {
	data, _ := json.Marshal(v) // the types have no value that JSON lacks
	return data
}
