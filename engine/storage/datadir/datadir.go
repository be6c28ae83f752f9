// Package datadir stores a node's identity. It creates the data directory and writes box.toml into
// it once. It rejects a directory that a newer release has written.
//
// It starts no goroutine, and must not know about the other files in the directory.
package datadir

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"cairn/engine/storage/smallfile"
	"cairn/platform/vfs"
)

const (
	// Format is the version of the layout of a new data directory. Every release can open it.
	Format = 1
	// FormatMax is the highest version that this binary can use.
	FormatMax = formatSecured
)

// ErrNewer means that the data was written by a newer cairn.
var ErrNewer = errors.New("the data was written by a newer version of cairn")

// Identity is the content of box.toml, which identifies a node. The file is written once,
// atomically, and is read at every start.
type Identity struct {
	format int
	// Number is the node id, which is also the broker id and the ZooKeeper server id. 0 means that
	// no node has run in the directory yet.
	Number int32
	// Cluster is the cluster id that this node proposes if the cluster has none yet.
	Cluster string
	// Strict means that the node refuses to start with a setting that it does not support.
	//
	// Older releases accepted some settings and ignored them. In a data directory created by such a
	// release, Strict is false: the node starts anyway and lists the ignored settings. An upgrade
	// therefore never prevents a node from starting.
	Strict bool
	// HTTPData means that the release that created the directory served data on its HTTP port. In any
	// other directory, that port may have been opened on the assumption that it serves none.
	HTTPData bool
	// NetworkRule means that the release that created the directory required a login of clients on
	// other machines. Any other directory may have clients that have none.
	NetworkRule bool
}

// File is the name of the identity file in the data directory, and fileBytesMax is its maximum
// size.
const (
	File         = "box.toml"
	fileBytesMax = 4096
)

// Protected describes the identity file, box.toml, to package smallfile, which detects corruption
// of the file and repairs it from a redundant copy.
var Protected = smallfile.File{
	Name: File, BytesMax: fileBytesMax,
	Validate: func(b []byte) error {
		if _, err := parse(string(b)); !errors.Is(err, ErrNewer) {
			return err
		}
		return nil
	},
	Remedy: "replace it with the two lines `format = 1` and `id = N`, where N is this node's id (1 for a single node)",
}

// Read reads the identity from a data directory, or from its redundant copy if the file is corrupt.
// It returns the zero Identity if no node has run there yet.
func Read(fs vfs.FS, dir string) (Identity, error) {
	name := path.Join(dir, File)
	b, err := Protected.Read(fs, dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return Identity{}, nil
	}
	if err != nil {
		return Identity{}, fmt.Errorf("read the node's identity: %w", err)
	}
	id, err := parse(string(b))
	if err != nil {
		return Identity{}, fmt.Errorf("read %s: %w", name, err)
	}
	return id, nil
}

// ReadOrMake reads the identity, or creates one with the given node id if there is none yet.
func ReadOrMake(fs vfs.FS, dir string, number int32) (Identity, error) {
	id, err := Read(fs, dir)
	if err != nil || id.Number != 0 {
		return id, err
	}
	return makeIdentity(fs, dir, number)
}

// parse parses the content of box.toml. It ignores unknown keys, but rejects a newer format
// version.
func parse(text string) (Identity, error) {
	var id Identity
	for line := range strings.Lines(text) {
		key, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		if !ok || strings.HasPrefix(key, "#") {
			continue
		}
		key, value = strings.TrimSpace(key), strings.Trim(strings.TrimSpace(value), `"`)
		switch key {
		case "format", "id":
			n, err := strconv.ParseInt(value, 10, 31)
			if err != nil || n < 1 {
				return Identity{}, fmt.Errorf("%s is %q, want a number above 0", key, value)
			}
			if key == "format" {
				id.format = int(n)
			} else {
				id.Number = int32(n)
			}
		case "cluster":
			id.Cluster = value
		case "settings":
			id.Strict = value == "strict"
		case "http":
			id.HTTPData = value == "data"
		case "network":
			id.NetworkRule = value == "login"
		}
	}
	switch {
	case id.format > FormatMax:
		return Identity{}, fmt.Errorf("%w: it has format %d, and this binary supports up to %d; run the newer version again, or use another data directory", ErrNewer, id.format, FormatMax)
	case id.format == 0 || id.Number == 0:
		return Identity{}, errors.New("format or id is missing: the file is corrupt or is not a box.toml")
	}
	return id, nil
}

func makeIdentity(fs vfs.FS, dir string, number int32) (Identity, error) {
	id := Identity{format: Format, Number: number, Cluster: newClusterID(), Strict: true, HTTPData: true, NetworkRule: true}
	text := fmt.Sprintf("# Who this node is. Written once by cairn; do not copy it to another node.\nformat = %d\nid = %d\ncluster = %q\nsettings = \"strict\"\nhttp = \"data\"\nnetwork = \"login\"\n",
		id.format, id.Number, id.Cluster)
	return id, Protected.Write(fs, dir, []byte(text))
}

// Make creates a directory and any missing parents, and fsyncs their directory entries. Otherwise a
// power failure could lose the directory along with the flushed files in it.
func Make(fs vfs.FS, name string) error {
	var parents []string
	for at := path.Clean(name); ; at = path.Dir(at) {
		_, err := fs.Stat(at)
		if err == nil || at == path.Dir(at) {
			break
		}
		if !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		parents = append(parents, path.Dir(at))
	}
	if err := fs.MkdirAll(name); err != nil {
		return err
	}
	for _, parent := range slices.Backward(parents) {
		if err := fs.SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}

// newClusterID generates a random id in Kafka's format: 16 bytes in URL-safe base64. It never
// starts with a dash, which command-line tools would parse as an option.
func newClusterID() string {
	for {
		var b [16]byte
		_, _ = rand.Read(b[:]) // never fails
		if id := base64.RawURLEncoding.EncodeToString(b[:]); id[0] != '-' {
			return id
		}
	}
}
