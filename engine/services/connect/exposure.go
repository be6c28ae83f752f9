package connect

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"cairn/engine/services/connect/task"
)

// ExposedSecrets returns a warning if the connectors of a configuration file have a secret and every
// user of the machine can read that file. Otherwise it returns nil.
func ExposedSecrets(types func() []*task.Type, files map[string]map[string]string, path string) []string {
	if len(files) == 0 || !readableByAll(path) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		typ, err := typeIn(types(), files[name])
		if err != nil {
			continue
		}
		if _, secrets := splitSecrets(typ.AllSettings(), files[name]); len(secrets) > 0 {
			return []string{fmt.Sprintf("every user of this machine can read %s of [connector.%s] in %s: "+
				"give the file to the user or group that runs cairn, and run `chmod o-r` on it", slices.Sorted(maps.Keys(secrets))[0], name, path)}
		}
	}
	return nil
}

// readableByAll reports whether other users may read a file, and enter every directory above it.
func readableByAll(path string) bool {
	path, err := filepath.EvalSymlinks(path)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return false
	}
	for needed := os.FileMode(0o004); path != "/"; path, needed = filepath.Dir(path), 0o001 {
		if info, err := os.Stat(path); err != nil || info.Mode()&needed == 0 || needed == 0o004 && !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}
