package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"aead.dev/minisign"
)

// component is a CycloneDX component: a module linked into a binary.
type component struct {
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	URL     string `json:"purl,omitempty"`
}

// writeParts writes the binary's modules as a CycloneDX SBOM.
func (r *release) writeParts(a arch) error {
	info, err := buildinfo.ReadFile(r.binary(a))
	if err != nil {
		return err
	}
	parts := []component{{Type: "library", Name: "std", Version: strings.TrimPrefix(info.GoVersion, "go"), URL: "pkg:golang/std@" + strings.TrimPrefix(info.GoVersion, "go")}}
	for _, m := range info.Deps {
		parts = append(parts, component{"library", m.Path, m.Version, "pkg:golang/" + m.Path + "@" + m.Version})
	}
	console, err := r.consoleParts()
	if err != nil {
		return err
	}
	parts = append(parts, console...)
	list := struct {
		Format   string `json:"bomFormat"`
		Spec     string `json:"specVersion"`
		Version  int    `json:"version"`
		Metadata any    `json:"metadata"`
		Parts    any    `json:"components"`
	}{"CycloneDX", "1.5", 1, map[string]any{
		"timestamp": r.time.Format("2006-01-02T15:04:05Z"),
		"component": component{Type: "application", Name: "cairn", Version: r.version},
	}, parts}
	b, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, fmt.Sprintf("cairn_%s_%s.cdx.json", r.version, a.deb)), append(b, '\n'), 0o644)
}

// writeSums writes SHA256SUMS for all files, and signs it if a key is configured.
func (r *release) writeSums() error {
	var names []string
	err := filepath.WalkDir(r.out, func(path string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			names = append(names, path)
		}
		return err
	})
	if err != nil {
		return err
	}
	slices.Sort(names)
	var sums strings.Builder
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		sum := sha256.Sum256(b)
		relative, err := filepath.Rel(r.out, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%s  %s\n", hex.EncodeToString(sum[:]), relative)
	}
	into := filepath.Join(r.out, "SHA256SUMS")
	if err := os.WriteFile(into, []byte(sums.String()), 0o644); err != nil {
		return err
	}
	keyFile := os.Getenv("CAIRN_MINISIGN_KEY")
	if keyFile == "" {
		fmt.Fprintln(os.Stderr, "SHA256SUMS is not signed: CAIRN_MINISIGN_KEY is not set")
		return nil
	}
	key, err := minisign.PrivateKeyFromFile(os.Getenv("CAIRN_MINISIGN_PASSWORD"), keyFile)
	if err != nil {
		return fmt.Errorf("read the signing key: %w", err)
	}
	signature := minisign.SignWithComments(key, []byte(sums.String()), "cairn "+r.version, "signature of the cairn packages")
	return os.WriteFile(into+".minisig", signature, 0o644)
}
