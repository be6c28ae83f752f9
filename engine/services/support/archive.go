package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"slices"
	"time"

	"cairn/platform/lazy"
)

const (
	folder       = "cairn-support"
	fileBytesMax = 1 << 20
	fileBytesMin = 1 << 10
)

// Components mask their secret settings themselves. These patterns match what they cannot know to be
// secret.
var (
	// A token is often part of a URL's login, path or query.
	urlLogin = lazy.Regexp(`(://)[^\s"/]*@`)
	urlPath  = lazy.Regexp(`((?i:https?|wss?)://[^\s"\\/?]+[/?])(?:\\u|[^\s"\\])+`)
	// A connector logs under these keys what may quote a record.
	recordText = lazy.Regexp(`( connector=.*? (?:reason|response|panic)=).*`)
)

func mask(text []byte) []byte {
	text = urlLogin().ReplaceAll(text, []byte("${1}[hidden]@"))
	text = urlPath().ReplaceAll(text, []byte("${1}[hidden]"))
	return recordText().ReplaceAll(text, []byte("${1}[hidden]"))
}

// shorten cuts the middle, because a log begins with the start and ends with the latest events.
func shorten(text []byte, bytesMax int) []byte {
	const gap = "\n[the middle of this file is omitted]\n"
	if len(text) <= bytesMax {
		return text
	}
	half := (bytesMax - len(gap)) / 2
	return slices.Concat(text[:half], []byte(gap), text[len(text)-half:])
}

// file is a part of a bundle, or the reason why it is missing.
type file struct {
	name    string
	content []byte
	err     error
}

// pack returns the archive. It shortens the largest files until that fits.
func pack(files []file, node int32, at time.Time, bytesMax int) ([]byte, error) {
	readme := fmt.Appendf(nil, "Node %d collected this support bundle at %s.\n", node, at.UTC().Format(time.RFC3339))
	for _, f := range files {
		if f.err != nil {
			readme = fmt.Appendf(readme, "%s is missing: %v\n", f.name, f.err)
		}
	}
	files = slices.Concat([]file{{name: "README.txt", content: mask(readme)}}, files)
	for each := fileBytesMax; each >= fileBytesMin; each /= 2 {
		if archive, err := compress(files, at, each); err != nil || len(archive) <= bytesMax {
			return archive, err
		}
	}
	return nil, fmt.Errorf("the support bundle exceeds %d bytes", bytesMax)
}

func compress(files []file, at time.Time, eachBytesMax int) (_ []byte, err error) {
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	archive := tar.NewWriter(zipped)
	for _, f := range files {
		if f.err != nil || len(f.content) == 0 {
			continue
		}
		content := shorten(f.content, eachBytesMax)
		if err := archive.WriteHeader(&tar.Header{Name: folder + "/" + f.name, Mode: 0o600, Size: int64(len(content)), ModTime: at.Truncate(time.Second)}); err != nil {
			return nil, err
		}
		if _, err := archive.Write(content); err != nil {
			return nil, err
		}
	}
	err = errors.Join(archive.Close(), zipped.Close())
	return out.Bytes(), err
}
