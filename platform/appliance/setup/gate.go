package setup

import (
	"crypto/subtle"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"

	"cairn/platform/appliance/claim"
)

const (
	// Window is how long after power-on a machine accepts a claim. It is also how long the
	// coordinator's page stays open without a request from the owner.
	Window = 30 * time.Minute
	// reservationTime outlasts the coordinator's own commit, and frees a machine whose coordinator died.
	reservationTime = time.Minute
	idLengthMin     = 16
	idLengthMax     = 128
)

func refuse(status int, format string, args ...any) error {
	return &claim.Refusal{Status: status, Message: fmt.Sprintf(format, args...)}
}

var (
	errClaimed  = refuse(http.StatusConflict, "it is already claimed; a factory reset makes it new again")
	errReserved = refuse(http.StatusConflict, "another setup is claiming it: retry in a minute")
	errLate     = refuse(http.StatusGone, "its time for the setup has expired: switch it off and on again")
	errCode     = refuse(http.StatusForbidden, "the setup code is wrong: enter the code on its screen")
	errKept     = refuse(http.StatusConflict, "it has kept its settings: set it up on its own page, or reset it without them")
	errID       = refuse(http.StatusBadRequest, "an id needs %d to %d characters", idLengthMin, idLengthMax)
)

// gate decides which claim a machine accepts. It is pure: now is the time since power-on.
type gate struct {
	code    string        // empty if none is required
	holder  string        // the ID of the claim that has reserved or taken the machine
	until   time.Duration // the end of the reservation
	kept    bool          // the machine has kept its settings: it refuses all claims, and has no Window
	claimed bool          // once this is set, holder never changes
}

// open returns nil while the machine shows itself as new.
func (g *gate) open(now time.Duration) error {
	switch {
	case g.claimed:
		return errClaimed
	case now >= Window && !g.kept:
		return errLate
	}
	return nil
}

// reserve admits a claim. A reservation lets its claim finish after Window, but is not extended then.
func (g *gate) reserve(q claim.Request, now time.Duration) error {
	held := g.claimed || now < g.until
	switch {
	case len(q.ID) < idLengthMin || len(q.ID) > idLengthMax:
		return errID
	case g.kept:
		return errKept
	case held && equal(q.ID, g.holder):
		return nil
	case g.open(now) != nil:
		return g.open(now)
	case !g.accepts(q.Code):
		return errCode
	case held:
		return errReserved
	}
	g.holder, g.until = q.ID, now+reservationTime
	return nil
}

func (g *gate) release(id string) {
	if equal(id, g.holder) {
		g.until = 0
	}
}

// take gives the machine to a claim for good. The caller then stores the settings. Even if that fails,
// no other claim is accepted, because the settings may have reached the disk.
func (g *gate) take(q claim.Request, now time.Duration) error {
	err := g.reserve(q, now)
	g.claimed = g.claimed || err == nil
	return err
}

// accepts needs no limit on attempts, because a code has 60 random bits.
func (g *gate) accepts(code string) bool {
	return g.code == "" || equal(normalizeCode(code), normalizeCode(g.code))
}

// normalizeCode drops separators, and replaces the digits that base 32 lacks with similar letters.
func normalizeCode(code string) string {
	parts := strings.FieldsFunc(code, func(r rune) bool { return unicode.In(r, unicode.Pd, unicode.White_Space) })
	return strings.NewReplacer("0", "O", "1", "I", "8", "B").Replace(strings.ToUpper(strings.Join(parts, "")))
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }
