package order

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math"

	"cairn/engine/api"
	"cairn/platform/appliance/bundle"
)

// DescribeUpdate reads a whole update file. Only a machine can check its signature.
func DescribeUpdate(content io.Reader) (api.UpdateFile, error) {
	sum := sha256.New()
	counted := &io.LimitedReader{R: io.TeeReader(content, sum), N: math.MaxInt64}
	m, err := bundle.Describe(counted)
	if err != nil {
		return api.UpdateFile{}, err
	}
	rest, err := io.Copy(io.Discard, counted)
	if err == nil && rest < m.Size() {
		err = bundle.ErrTruncated
	}
	return api.UpdateFile{Version: m.Version, Board: m.Board, SHA256: fmt.Sprintf("%x", sum.Sum(nil)), Bytes: api.Int64(math.MaxInt64 - counted.N)}, err
}
