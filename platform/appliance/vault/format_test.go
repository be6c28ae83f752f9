package vault

import (
	"bytes"
	"crypto/tls"
	"errors"
	"testing"

	"cairn/platform/appliance/ext4"
	"cairn/platform/appliance/luks"
	"cairn/platform/appliance/settings"
)

// sameFileSystem ignores the bytes that ext4 does not use.
func sameFileSystem(a, b *card) bool {
	for _, c := range []*card{a, b} {
		for number := range c.durable {
			if at := number * luks.SectorSize; (at < noteAt || at >= blockSize) && a.get(at) != b.get(at) {
				return false
			}
		}
	}
	return true
}

func TestPowerCutsDuringFormat(t *testing.T) {
	id, plain, encrypted := ext4.Identity{UUID: [16]byte{7}}, newCard(), newCard()
	must(0, errors.Join(ext4.Write(plain), ext4.SetIdentity(plain, id), plain.Sync(), format(encrypted)))
	var unfinished *card
	for _, start := range []*card{plain, encrypted} {
		atEachCut(t, start, format, func(c *card, finished bool) {
			state, got, err := Probe(c)
			switch {
			case err != nil, finished && state != Encrypted, state != Plain && got != id.UUID:
				t.Errorf("state %d, ID %x, %v", state, got, err)
			case state == Plain && !sameFileSystem(c, plain):
				t.Error("a damaged file system counts as plain")
			case state == Encrypted && recovered(c, ownerKey) == nil:
				t.Error("the owner is locked out")
			case state == Unfinished:
				unfinished = c
			}
		})
	}
	atEachCut(t, unfinished, func(c *card) error {
		note, err := Abandon(c, id)
		if err == nil && string(note) != "note" {
			t.Errorf("the note is %q", note)
		}
		return err
	}, func(c *card, finished bool) {
		if state, _, _ := Probe(c); (finished || state != Unfinished) && (state != Plain || !sameFileSystem(c, plain)) {
			t.Errorf("state %d without an empty file system", state)
		}
	})
}

func TestNoFormatWithoutRecoveryKey(t *testing.T) {
	c := newCard()
	if _, err := Format(c, Formatting{Cipher: luks.AES}); err == nil || len(c.durable)+len(c.cached) > 0 {
		t.Errorf("got %v after %d sectors", err, len(c.durable))
	}
}

func TestPowerCutsDuringKeyChange(t *testing.T) {
	start, next := newCard(), settings.NewRecoveryKey()
	must(0, format(start))
	change := func(c *card) error { return recovered(c, ownerKey).SetRecoveryKey(next) }
	atEachCut(t, start, change, func(c *card, finished bool) {
		identity, key := must(Open(c)).Record().Identity, ownerKey
		if leaf := must(tls.X509KeyPair(identity, identity)).Leaf; leaf.Subject.SerialNumber == next.Endorse(leaf.RawSubjectPublicKeyInfo) {
			key = next
		}
		v := recovered(c, key)
		if v == nil {
			t.Fatal("the key that endorses the rescue page does not open the partition")
		}
		if !finished {
			must(0, v.SetRecoveryKey(next)) // as at the next start
		}
		if recovered(c, ownerKey) != nil || recovered(c, next) == nil {
			t.Error("the key is not replaced")
		}
	})
}

func TestAFlippedBitInAKeyslotIsRepaired(t *testing.T) {
	c, b := newCard(), make([]byte, luks.SectorSize)
	must(0, format(c))
	for _, at := range []int64{luks.KeyslotsEnd - 500<<10, luks.KeyslotsEnd - 200<<10, luks.KeyslotsEnd - 400<<10} {
		must(c.ReadAt(b, at))
		b[7] ^= 1
		must(0, luks.WriteDurably(c, b, at))
		v := recovered(c, ownerKey)
		if v == nil {
			t.Fatalf("a flipped bit at %d locks the owner out", at)
		}
		must(0, v.SetRecoveryKey(ownerKey))
	}
}

func TestCopyAndLostRecord(t *testing.T) {
	from, to := newCard(), newCard()
	must(0, format(from))
	v := recovered(from, ownerKey)
	must(0, errors.Join(v.CopyTo(to, [16]byte{9}), v.CheckCopy(to), luks.WriteDurably(to, v.Key(), luks.DataOffset), Destroy(from, 0)))
	if _, id, _ := Probe(to); id != [16]byte{9} || recovered(to, ownerKey).Record().ID != v.Record().ID || recovered(from, ownerKey) != nil {
		t.Error("the keys have not moved")
	}
	to.WriteAt(bytes.Repeat([]byte("x"), KeyringSize), luks.KeyslotsEnd)
	if v.CheckCopy(to) == nil || recovered(to, ownerKey) == nil {
		t.Error("a lost record is not detected, or locks the owner out")
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"id":"a","keys":{"2":{"private":"AA=="}},"slots":{"2":{"addresses":["::1"]}}}`))
	f.Add([]byte(recordMagic + "\xff\xff\xff\xff...."))
	f.Fuzz(func(t *testing.T, text []byte) {
		decodeRecord(text)
		b := encodeRecord(text)
		if _, ok := decodeRecord(b); ok {
			b[len(b)/2] ^= 1
			if _, ok := decodeRecord(b); ok {
				t.Error("a flipped bit is not detected")
			}
		}
	})
}

func TestUnfinishedFormatRemembersPlainData(t *testing.T) {
	atEachCut(t, newCard(), format, func(c *card, _ bool) {
		if state, _, _ := Probe(c); state == Unfinished && !must(HadPlainData(c)) {
			t.Error("the next boot would leave the old data")
		}
	})
}
