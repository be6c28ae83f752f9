// Command build builds all release artifacts into one directory: .deb and .rpm packages, tarballs
// with an installer, an OCI image layout, the Helm chart, an SBOM for each binary, and signed
// checksums. The build is reproducible.
//
// Signing keys are kept outside the repository: CAIRN_MINISIGN_KEY is the path of a minisign key
// file, and CAIRN_MINISIGN_PASSWORD is its password.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// arch is a supported architecture.
type arch struct {
	name   string // GOARCH
	goarm  string
	deb    string
	rpm    string
	docker bool // included in the container image
}

// arches lists all supported architectures. armhf is built for ARMv6, because Raspberry Pi OS also
// uses that name for ARMv6 boards.
var arches = []arch{
	{name: "amd64", deb: "amd64", rpm: "x86_64", docker: true},
	{name: "arm64", deb: "arm64", rpm: "aarch64", docker: true},
	{name: "arm", goarm: "6", deb: "armhf", rpm: "armv6hl"},
	{name: "riscv64", deb: "riscv64", rpm: "riscv64"},
}

// release is what is built from one commit.
type release struct {
	root    string // root directory of the repository
	out     string
	work    string
	version string
	commit  string
	time    time.Time // the commit time, used as the timestamp of every file
	format  string    // the newest data directory format that this version can open
	arches  []arch
	manual  []string // the files under docs/, relative to root
}

func main() {
	out := flag.String("out", "bin/packages", "output directory; its previous contents are deleted")
	only := flag.String("arch", "", "comma-separated Debian names of the architectures to build (default: all)")
	flag.Parse()
	if err := run(*out, *only); err != nil {
		fmt.Fprintln(os.Stderr, "packages:", err)
		os.Exit(1)
	}
}

func run(out, only string) error {
	r, err := describe(out, only)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.work) }()
	if err := errors.Join(os.RemoveAll(r.out), os.MkdirAll(r.out, 0o755)); err != nil {
		return err
	}
	if err := r.buildShared(); err != nil {
		return err
	}
	for _, a := range r.arches {
		fmt.Fprintf(os.Stderr, "%s for %s\n", r.version, a.deb)
		for _, step := range []func(arch) error{r.buildBinary, r.writePackages, r.writeArchive, r.writeParts} {
			if err := step(a); err != nil {
				return fmt.Errorf("%s: %w", a.deb, err)
			}
		}
	}
	if err := r.writeImage(); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	if err := r.writeChart(); err != nil {
		return fmt.Errorf("chart: %w", err)
	}
	return r.writeSums()
}

// describe determines the version, commit and architectures to build. It must run in packaging/,
// where the script "version" reads the version from a git clone or a source archive.
func describe(out, only string) (*release, error) {
	r := &release{}
	version, err := exec.Command("./version").Output()
	if err != nil {
		return nil, fmt.Errorf("run packaging/version: %w", err)
	}
	r.version = strings.TrimSpace(string(version))
	var known bool
	if _, r.commit, known = strings.Cut(r.version, "+g"); !known {
		return nil, errors.New("the version is unknown: build packages from a clone or from a `git archive`")
	}
	epoch, err := exec.Command("./version", "--epoch").Output()
	if err != nil {
		return nil, fmt.Errorf("run packaging/version: %w", err)
	}
	seconds, err := strconv.ParseInt(strings.TrimSpace(string(epoch)), 10, 64)
	if err != nil {
		return nil, err
	}
	r.time = time.Unix(seconds, 0).UTC()
	if r.root, err = filepath.Abs(".."); err != nil {
		return nil, err
	}
	if r.out, err = filepath.Abs(out); err != nil {
		return nil, err
	}
	for _, a := range arches {
		if only == "" || slices.Contains(strings.Split(only, ","), a.deb) {
			r.arches = append(r.arches, a)
		}
	}
	if len(r.arches) == 0 {
		return nil, fmt.Errorf("unknown architecture %s", only)
	}
	r.work, err = os.MkdirTemp("", "cairn-packages.")
	return r, err
}

// build compiles the binary without symbols and without HTTP/2, as the Makefile does.
func (r *release) build(name string, a arch) error {
	c := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-tags", "nethttpomithttp2",
		"-ldflags", "-s -w -buildid= -X main.version="+r.version, "-o", name, "./cmd/cairn")
	c.Dir = r.root
	c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+a.name, "GOARM="+a.goarm, "GOFLAGS=")
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

func (r *release) binary(a arch) string { return filepath.Join(r.work, "cairn-"+a.deb) }

func (r *release) buildBinary(a arch) error {
	if a.name == runtime.GOARCH && a.goarm == "" {
		return nil // buildShared already built it
	}
	return r.build(r.binary(a), a)
}

// host returns the entry of arches for this machine.
func host() arch {
	i := slices.IndexFunc(arches, func(a arch) bool { return a.name == runtime.GOARCH })
	return arches[max(i, 0)]
}

// query runs the binary that was built for this machine and returns its output.
func (r *release) query(args ...string) (string, error) {
	c := exec.Command(r.binary(host()), args...)
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("cairn %s: %w", strings.Join(args, " "), err)
	}
	return string(out), nil
}
