package vault

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
)

var (
	errCut   = errors.New("power cut")
	ownerKey = settings.NewRecoveryKey()
)

type sector = [luks.SectorSize]byte

// card is a partition that loses any of its unsynced sectors in a power cut.
type card struct {
	durable, cached map[int64]*sector
	left            int // writes and syncs until the power fails; negative for never
}

func newCard() *card { return &card{map[int64]*sector{}, map[int64]*sector{}, -1} }

func (c *card) get(at int64) (s sector) {
	if p := c.cached[at/luks.SectorSize]; p != nil {
		return *p
	} else if p := c.durable[at/luks.SectorSize]; p != nil {
		return *p
	}
	return s
}

func (c *card) ReadAt(p []byte, at int64) (n int, _ error) {
	for n < len(p) {
		s := c.get(at + int64(n))
		n += copy(p[n:], s[(at+int64(n))%luks.SectorSize:])
	}
	return n, nil
}

func (c *card) WriteAt(p []byte, at int64) (n int, _ error) {
	if c.left == 0 {
		return 0, errCut
	}
	for c.left--; n < len(p); {
		here := at + int64(n)
		s := c.get(here)
		n += copy(s[here%luks.SectorSize:], p[n:])
		if s != c.get(here) {
			c.cached[here/luks.SectorSize] = new(s)
		}
	}
	return n, nil
}

func (c *card) Sync() error {
	if c.left == 0 {
		return errCut
	}
	c.left--
	maps.Copy(c.durable, c.cached)
	clear(c.cached)
	return nil
}

// afterCut returns what the next boot may find.
func (c *card) afterCut(random *rand.Rand) *card {
	next, share := newCard(), random.IntN(5)
	maps.Copy(next.durable, c.durable)
	for _, number := range slices.Sorted(maps.Keys(c.cached)) {
		if random.IntN(4) < share {
			next.durable[number] = c.cached[number]
		}
	}
	return next
}

func (c *card) bytes(at int64, size int) []byte {
	b := make([]byte, size)
	c.ReadAt(b, at)
	return b
}

// atEachCut interrupts do at each of its steps, and passes several outcomes of each cut to check.
func atEachCut(t *testing.T, start *card, do func(*card) error, check func(c *card, finished bool)) {
	random := rand.New(rand.NewPCG(1, 2))
	for step := 0; ; step++ {
		c := start.afterCut(random)
		c.left = step
		err := do(c)
		for range 6 {
			check(c.afterCut(random), err == nil)
		}
		if t.Failed() || (err != nil && !errors.Is(err, errCut)) {
			t.Fatalf("cut at step %d: %v", step, err)
		}
		if err == nil {
			t.Logf("cut at each of %d steps", step)
			return
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// format writes the volume key as the content, so that a test can tell whether the two belong together.
func format(c *card) error {
	_, err := Format(c, Formatting{
		ID: [16]byte{7}, Cipher: luks.Adiantum, RecoveryKey: ownerKey, Note: []byte("note"), HadPlainData: true,
		Fill: func(v *Vault) error { return luks.WriteDurably(c, v.Key(), luks.DataOffset) },
	})
	return err
}

// recovered returns nil unless the key opens the card's content.
func recovered(c *card, key settings.RecoveryKey) *Vault {
	v, err := Open(c)
	if err != nil || v.Recover(key) != nil || !bytes.Equal(v.Key(), c.bytes(luks.DataOffset, len(v.Key()))) {
		return nil
	}
	return v
}
