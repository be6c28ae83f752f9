// Package quiet suppresses one line that the metrics library writes to standard error at the start
// of every command. The library writes it if the kernel has no pressure files (PSI), as on
// Raspberry Pi OS. It has no setting for that.
//
// The package works only if Go initialises it before the library. Packages are initialised in the
// order of their import paths, as far as their imports allow (Go specification, "Program
// initialization"). "cairn" sorts before "github.com". This package imports only the standard
// library, so that nothing delays it. It starts no goroutine.
package quiet

import (
	"bytes"
	"io"
	"log"
)

var _ = install()

func install() bool {
	log.SetOutput(filter{log.Writer()})
	return true
}

// filter forwards the standard logger's output, except for the metrics library's line about PSI.
type filter struct{ to io.Writer }

// Write implements io.Writer. The logger calls it once for each line.
func (f filter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(" metrics: ")) && bytes.Contains(line, []byte("PSI metrics")) {
		return len(line), nil
	}
	return f.to.Write(line)
}
