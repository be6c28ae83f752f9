package order

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// ChunkBytes is the size of a blob's records, and so the most that an interruption wastes.
const ChunkBytes = 128 << 10

// Blob locates a model or an update in BlobTopic. The centre and all sites can read that topic.
type Blob struct {
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
	// Offset is that of the first chunk. The others follow in order, possibly with other records
	// between them.
	Offset int64 `json:"offset"`
	// BytesPerSecond limits the download, unless it is zero.
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
	// Key, unless empty, is the secret with which the chunks are encrypted. It encrypts no other
	// content. Updates have none: they hold only software, and the previous release must read them.
	Key string `json:"key,omitempty"`
}

// Name identifies the blob at the centre. With a key, it reveals nothing about the content.
func (b Blob) Name() string {
	if b.Key == "" {
		return b.SHA256
	}
	return Sum([]byte("name " + b.Key))
}

// ChunkKey returns the key of the record that begins at a position of the blob.
func (b Blob) ChunkKey(position int64) string { return fmt.Sprint(b.Name(), "/", position) }

// Crypt encrypts or decrypts the chunk that begins at a position. It returns a copy, unless the blob
// has no key. The mode is AES-256-CTR, with which a download can resume at any chunk. It needs no
// MAC, because the site checks the signed SHA256 before it uses the content.
func (b Blob) Crypt(position int64, chunk []byte) []byte {
	if b.Key == "" {
		return chunk
	}
	key := sha256.Sum256([]byte("key " + b.Key))
	block, _ := aes.NewCipher(key[:]) // the key has a valid length
	counter, result := make([]byte, aes.BlockSize), make([]byte, len(chunk))
	binary.BigEndian.PutUint64(counter, uint64(position))
	cipher.NewCTR(block, counter).XORKeyStream(result, chunk)
	return result
}

// BlobKey returns the Blob.Key for the content with a SHA-256. The key is the same each time, so one
// upload serves all sites and later orders.
func (s *Signer) BlobKey(sum string) string {
	mac := hmac.New(sha256.New, []byte(s.secret))
	mac.Write([]byte("blob " + sum))
	return fmt.Sprintf("%x", mac.Sum(nil))
}
