package backupfile

import (
	"fmt"
	"slices"
	"strings"

	"cairn/engine/storage/backup/series"
)

// signingKeyBytesMin is the connector's limit for signing.key.
const signingKeyBytesMin = 20

// ReadSigningKeys returns the keys in a file, one per line. After the first line, it skips comments
// and lines that are too short for a key, because a forger could guess them. From a private key's
// file, it takes only the generated signing key, because that file may begin with the public key.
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
	private := slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "AGE-SECRET-KEY-") })
	var keys []string
	for i, line := range lines {
		switch _, generated := series.CutSigningKeys(line); {
		case generated != nil:
			keys = append(keys, generated...)
		case private:
		case i == 0, len(line) >= signingKeyBytesMin && !strings.HasPrefix(line, "#"):
			keys = append(keys, line)
		}
	}
	for _, key := range keys {
		if err := series.CheckSigningKey(key); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has a private key, but no signing key: give a file with the connector's signing.key", name)
	}
	return keys, nil
}
