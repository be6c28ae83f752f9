// Package claim is the protocol by which a new machine with the cairn image gets its first settings,
// and the client of that protocol. The setup page and the console of a running cluster both use it.
//
// An unclaimed machine announces [Service] by mDNS, and serves HTTPS with a self-signed certificate.
// The owner selects the machine by that certificate's fingerprint. A client sends a [Request] only
// after the machine has presented the same certificate.
//
// The package has no state, and its goroutines end with each call. It connects only to addresses in
// this machine's own subnets.
package claim

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
)

// Service is the DNS-SD type of unclaimed machines, and Port is their HTTPS port.
const (
	Service = "_cairn-setup._tcp"
	Port    = 443
)

// The routes of an unclaimed machine. All but PathMachine take a POST with a Request.
const (
	PathMachine = "/setup/v1/machine" // GET: a Machine
	PathBlink   = "/setup/v1/blink"
	PathReserve = "/setup/v1/reserve" // refuses other claims for a minute
	PathRelease = "/setup/v1/release"
	PathCommit  = "/setup/v1/commit" // stores the settings
)

// MachinesMax limits the machines that one search returns, and that one setup claims.
const MachinesMax = 32

// Machine describes an unclaimed machine. Only its Address and Fingerprint are verified.
type Machine struct {
	Name        string `json:"name"`
	Address     string `json:"address"`     // an IP address
	Fingerprint string `json:"fingerprint"` // see Fingerprint
	Version     string `json:"version"`
	Board       string `json:"board"`
	NeedsCode   bool   `json:"needs_code"`
	SecondsLeft int32  `json:"seconds_left"` // until the machine stops accepting claims
}

// Target is a machine that the owner has selected.
type Target struct {
	Address     string `json:"address"`
	Fingerprint string `json:"fingerprint"`
	Code        string `json:"code,omitempty"` // from the machine's screen, if its image requires that
}

// Request is one step of a claim.
type Request struct {
	// ID is random, and the same in all steps of a claim. It makes them safe to repeat.
	ID       string `json:"id"`
	Code     string `json:"code,omitempty"`
	Settings string `json:"settings,omitempty"` // a cairn.toml with a join secret
	// Admin is the table [admin] of those settings. It is separate, because older releases would reject
	// its password-hash.
	Admin string `json:"admin,omitempty"`
	// TimeMs is the owner's time in a reservation, in Unix milliseconds. The commit sets the clock by it.
	TimeMs int64 `json:"time_ms,omitempty"`
	// TPM makes a reservation fail on a machine without a working TPM.
	TPM bool `json:"tpm,omitempty"`
}

// Refusal is a machine's response to a request that has failed.
type Refusal struct {
	Status  int    `json:"status"`
	Message string `json:"message"`
}

// Error implements error.
func (r *Refusal) Error() string { return r.Message }

// Fingerprint returns the SHA-256 hash of a DER certificate in hexadecimal, as browsers show it.
func Fingerprint(certificate []byte) string {
	sum := sha256.Sum256(certificate)
	return hex.EncodeToString(sum[:])
}

// Abbreviate returns the first 96 bits of a fingerprint in groups, for people to compare.
func Abbreviate(fingerprint string) string {
	var groups []string
	for i := 0; i+4 <= min(len(fingerprint), 24); i += 4 {
		groups = append(groups, fingerprint[i:i+4])
	}
	return strings.Join(groups, " ")
}

// OwnAddressNear returns this machine's address in the subnet that contains another address.
func OwnAddressNear(networks []netip.Prefix, other netip.Addr) (own netip.Addr, ok bool) {
	for _, p := range networks {
		if p.Contains(other) {
			return p.Addr(), true
		}
	}
	return own, false
}

// JoinSettings returns the lines of a cairn.toml with which a machine finds its cluster. The peers
// are host:port, in printable ASCII.
func JoinSettings(secret string, peers []string) string {
	text := fmt.Sprintf("secret = %q\n", secret)
	if len(peers) == 0 {
		return text
	}
	quoted := make([]string, len(peers))
	for i, peer := range peers {
		quoted[i] = fmt.Sprintf("%q", peer)
	}
	return text + "join = [" + strings.Join(quoted, ", ") + "]\n"
}
