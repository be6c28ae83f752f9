//go:build console

package console

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

func init() {
	controls["/orphan"] = copyAsOrphan
}

// copyAsOrphan gives node 1 an orphaned copy of a partition's first segment, with a corrupt end.
func copyAsOrphan(c *cluster, body []byte) (any, error) {
	const segment = "00000000000000000000.log"
	var partition string
	if err := json.Unmarshal(body, &partition); err != nil {
		return nil, err
	}
	from := filepath.Join(c.Nodes[0].Data(), "topics", partition)
	to := from + "." + strings.Repeat("0", 32) + ".orphan-stray"
	batches, err := os.ReadFile(filepath.Join(from, segment))
	return nil, errors.Join(err, os.Mkdir(to, 0o700), os.WriteFile(filepath.Join(to, segment), append(batches, "torn"...), 0o600))
}
