package order

import (
	"bytes"
	"strings"
	"testing"
)

func TestAnEncryptedBlobRevealsNothing(t *testing.T) {
	content := bytes.Repeat([]byte("weights "), 8)
	blobOf := func(secret, sum string) Blob { return Blob{SHA256: sum, Key: (&Signer{secret: secret}).BlobKey(sum)} }
	b := blobOf("owner", Sum(content))
	stored := b.Crypt(ChunkBytes, content)
	if key := b.ChunkKey(0); bytes.Contains(stored, []byte("weights")) || strings.Contains(key, b.SHA256) || strings.Contains(key, b.Key) {
		t.Errorf("the centre sees %q with the key %s", stored, key)
	}
	if got := blobOf("owner", b.SHA256).Crypt(ChunkBytes, stored); !bytes.Equal(got, content) {
		t.Errorf("the site gets %q", got)
	}
	for name, other := range map[string][]byte{
		"position": b.Crypt(0, content), "owner": blobOf("other", b.SHA256).Crypt(ChunkBytes, content), "model": blobOf("owner", Sum(nil)).Crypt(ChunkBytes, content),
	} {
		if bytes.Equal(other, stored) {
			t.Errorf("another %s has the same key stream", name)
		}
	}
}
