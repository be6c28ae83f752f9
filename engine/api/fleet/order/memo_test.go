package order

import (
	"bytes"
	"testing"

	"golang.org/x/mod/sumdb/note"
)

func FuzzOpenMemo(f *testing.F) {
	var signers [3]*Signer
	for i := range signers {
		secret, public, _ := note.GenerateKey(bytes.NewReader(bytes.Repeat([]byte{0xfb - byte(i)}, 32)), "cairn-orders")
		signers[i], _ = NewSigner(secret)
		if signers[i].Public() != public {
			f.Fatalf("the public key is %s, want %s", signers[i].Public(), public)
		}
	}
	author, spare, other := signers[0], signers[1], signers[2]
	sealed, _ := author.SealMemo("secret", []string{author.Public(), spare.Public()})
	for _, reader := range signers {
		if _, err := reader.OpenMemo(sealed, new(string)); (err != nil) != (reader == other) {
			f.Fatalf("%s: %v", reader.Public(), err)
		}
	}
	f.Add(sealed)
	f.Add([]byte("null"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var content string
		if key, err := spare.OpenMemo(data, &content); err == nil && (key != author.Public() || content != "secret") {
			t.Errorf("opened %q of %s", content, key)
		}
	})
}
