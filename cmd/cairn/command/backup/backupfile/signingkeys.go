package backupfile

import (
	"fmt"
	"strings"
)

// signingKeyBytesMin is the connector's limit for signing.key.
const signingKeyBytesMin = 20

// ReadSigningKeys returns the keys in a file, one per line. After the first line, it skips comments
// and lines that are too short for a key, because a forger could guess them.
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
	keys := []string{first}
	for _, line := range lines[1:] {
		if len(line) >= signingKeyBytesMin && !strings.HasPrefix(line, "#") {
			keys = append(keys, line)
		}
	}
	return keys, nil
}
