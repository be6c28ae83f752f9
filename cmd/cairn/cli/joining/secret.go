package joining

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"cairn/cmd/cairn/cli"
	"cairn/configs"
	"cairn/platform/identity"
	"cairn/platform/plaintext"
)

// SecretIn reads a join secret from a file, in any encoding that text editors commonly save.
func SecretIn(file string) (*identity.Secret, error) {
	b, err := plaintext.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("secret-file: %w", err)
	}
	text := plaintext.Decode(b)
	s, err := ParseSecret(string(text))
	if err != nil {
		return nil, fmt.Errorf("secret-file %s: %w", file, err)
	}
	return &s, nil
}

// secretLine matches the line with the join secret in the cairn.toml of a machine that runs the
// cairn image.
var secretLine = regexp.MustCompile(`(?mi)^\s*"?secret"?\s*=(.*)$`)

// ParseSecret extracts the join secret from text. If text is a cairn.toml, it uses the "secret"
// key. Otherwise it uses the first line that is neither blank nor a comment.
func ParseSecret(text string) (identity.Secret, error) {
	if is := secretLine.FindStringSubmatch(text); is != nil {
		text, _, _ = strings.Cut(is[1], "#")
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return identity.ParseSecret(line)
		}
	}
	return identity.Secret{}, errors.New("no join secret found: `cairn cluster secret` prints a cluster's secret, and `cairn cluster secret new` generates one")
}

// ErrNodeWithoutSecret keeps a command from ignoring --node and using another cluster.
var ErrNodeWithoutSecret = cli.Usage("--node requires --secret-file; without the join secret, give the node's address with --http")

// BySecret reads the join secret from a file, and returns it together with a node's address. If the
// address argument (at) is empty, it discovers a node on the LAN.
func BySecret(ctx context.Context, file, at string) (s identity.Secret, address string, err error) {
	read, err := SecretIn(file)
	if err != nil {
		return s, "", err
	}
	if at == "" {
		if at, err = FindCluster(ctx, read.Text(), "--node 192.168.1.10"); err != nil {
			return s, "", err
		}
	}
	list, _, err := configs.Addresses(at, LinkPort)
	if err != nil || len(list) != 1 {
		return s, "", cli.Usage("--node %s: want host:port", at)
	}
	return *read, list[0], nil
}
