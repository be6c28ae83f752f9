package backupfile

import (
	"fmt"
	"strings"

	"cairn/engine/storage/backup/series"
)

// signingKeyBytesMin is the connector's limit for signing.key.
const signingKeyBytesMin = 20

// ReadSigningKeys returns the keys in a file, one per line. After the first line, it skips comments
// and lines that are too short for a key, because a forger could guess them. From the files of
// `cairn backup keygen`, it takes the signing key.
func ReadSigningKeys(name string) ([]string, error) {
	first, err := ReadPassphrase(name)
	if err != nil {
		return nil, err
	} else if first == "" {
		return nil, fmt.Errorf("the first line of %s is empty", name)
	}
	lines, err := readLines(name)
	if err != nil {
		return nil, err
	}
	var keys []string
	for i, line := range lines {
		switch _, generated := series.CutSigningKeys(line); {
		case generated != nil:
			keys = append(keys, generated...)
		case i == 0, len(line) >= signingKeyBytesMin && !strings.HasPrefix(line, "#"):
			keys = append(keys, line)
		}
	}
	return keys, nil
}
