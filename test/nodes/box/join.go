package box

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"cairn/platform/loopback"
)

// Join makes so many boxes that are one cluster, each with its data and its log below dir. One
// alone is told of no other. A prefix is the command that runs each.
func Join(binary, dir string, count int, prefix ...string) ([]*Node, error) {
	var members []string
	for range count {
		address, err := loopback.Address()
		if err != nil {
			return nil, err
		}
		members = append(members, address)
	}
	var all []*Node
	for i := range count {
		home := filepath.Join(dir, fmt.Sprintf("box-%d-of-%d", i+1, count))
		if err := os.MkdirAll(home, 0o755); err != nil {
			return nil, err
		}
		var flags []string
		command := prefix
		if count > 1 {
			flags = []string{"--join", strings.Join(members, ",")}
			command = slices.Concat(prefix, WithNodeID(i+1))
		}
		made, err := New(Config{Binary: binary, Data: filepath.Join(home, "data"), Log: filepath.Join(home, "cairn.log"), Prefix: command, Flags: flags})
		if err != nil {
			return nil, err
		}
		all = append(all, made)
	}
	return all, nil
}

// WithNodeID returns a command prefix that sets a node's ID in every release. The first release
// knows neither the flag --node nor its variable.
func WithNodeID(id int) []string { return []string{"env", "CAIRN_BOX=" + strconv.Itoa(id)} }
