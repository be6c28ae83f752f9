package sitefile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"cairn/engine/base/limits"
)

// The table of a model, and its keys for the file and the file's SHA-256.
const (
	ModelKind = "model"
	FileKey   = "file"
	SumKey    = "sha256"
)

// model is a model's file, and the path of its table.
type model struct{ file, path string }

// addModel replaces a model's file by its SHA-256. If the table has that sum, the file may be missing
// until a node needs it.
func (f *File) addModel(t *table) error {
	m, sum := model{t.Values[FileKey], t.path}, strings.ToLower(t.Values[SumKey])
	delete(t.Values, FileKey)
	if m.file != "" {
		content, err := f.readModel(m, sum)
		if err == nil {
			sum = Sum(content)
		} else if sum == "" || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	t.Values[SumKey], f.models[sum] = sum, m
	return nil
}

// Models returns the content of the models whose files exist, by SHA-256.
func (f *File) Models() map[string][]byte {
	all := map[string][]byte{}
	for sum, m := range f.models {
		if content, err := f.readModel(m, sum); err == nil { // a node may already have the others
			all[sum] = content
		}
	}
	return all
}

func (f *File) readModel(m model, sum string) ([]byte, error) {
	if m.file == "" {
		return nil, errors.New(`the cluster does not have this model: add file = "NAME.onnx"`)
	}
	switch content, err := f.sources.ReadFile(m.file, limits.ModelBytesMax); {
	case err != nil:
		return nil, err
	case len(content) == 0 || len(content) > limits.ModelBytesMax:
		return nil, fmt.Errorf("%s is empty, or larger than the limit of %d MiB", m.file, limits.ModelBytesMax>>20)
	case sum != "" && sum != Sum(content):
		return nil, fmt.Errorf("%s has the SHA-256 %s, and not the one in the table", m.file, Sum(content))
	default:
		return content, nil
	}
}

// Sum returns the value of SumKey for a file.
func Sum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }
