//go:build hardware

package hardware

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"cairn/test/image/machine"
)

var (
	builtFlag = flag.String("hardware.built", "", "directory for the image and the programs; what it already holds is reused")
	keepFlag  = flag.Bool("hardware.keep", false, "keep the machines' logs even if all tests pass")
)

// workVariable passes the work directory to the test binary inside the namespaces.
const workVariable = "CAIRN_HARDWARE_WORK"

var (
	work = os.Getenv(workVariable)
	lan  *machine.LAN
)

// preparations are bash scripts that run in the repository's root before the tests, while there is
// still a network. Each has the directory of built in $1, and must skip what is already there.
var preparations = []string{`
for tool in ip:iproute2 dnsmasq:dnsmasq-base mcopy:mtools e2fsck:e2fsprogs openssl:openssl \
	unshare:util-linux qemu-system-x86_64:qemu-system-x86; do
	test/check/need "${tool%:*}" "${tool#*:}"
done
test/check/need /usr/share/OVMF/OVMF_CODE_4M.fd ovmf
[ -e "$1/cairn-amd64.img" ] || test/suites/image/build "$1" amd64
[ -e "$1/round" ] || CGO_ENABLED=0 go build -trimpath -o "$1/round" ./test/round
# The image's program also serves as the command line, where it can run.
[ -e "$1/cairn" ] || [ "$(go env GOHOSTARCH)" != amd64 ] || ln -s cairn-amd64 "$1/cairn"
[ -e "$1/cairn" ] || CGO_ENABLED=0 go build -trimpath -o "$1/cairn" ./cmd/cairn
`}

// ownPreparations are the preparations that only one test needs, by the name of that test.
var ownPreparations = map[string]string{}

// neededPreparations returns the scripts for the tests that -test.run selects.
func neededPreparations() []string {
	scripts := preparations
	pattern, _, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	for test, script := range ownPreparations {
		if selected, err := regexp.MatchString(pattern, test); selected || err != nil {
			scripts = append(scripts, script)
		}
	}
	return scripts
}

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	if work == "" {
		err = runIsolated()
	} else if lan, err = machine.NewLAN(work); err == nil {
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "hardware:", err)
		os.Exit(1)
	}
}

// runIsolated builds what the tests need, and runs the test binary again in new namespaces.
func runIsolated() (err error) {
	if os.Geteuid() != 0 {
		return errors.New("the machines are on a LAN of their own: run this as root")
	}
	if work, err = os.MkdirTemp("", "cairn-hardware."); err != nil {
		return err
	}
	defer func() {
		if err != nil || *keepFlag {
			fmt.Fprintln(os.Stderr, "hardware: the machines' logs are in", work)
		} else {
			err = os.RemoveAll(work)
		}
	}()
	if err := linkBuilt(); err != nil {
		return err
	}
	for _, script := range neededPreparations() {
		c := exec.Command("bash", "-euo", "pipefail", "-c", script, "prepare", built(""))
		c.Dir, c.Stdout, c.Stderr = "../../..", os.Stderr, os.Stderr
		if err := c.Run(); err != nil {
			return fmt.Errorf("prepare the tests: %w", err)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c := exec.Command("unshare", append([]string{"--net", "--pid", "--fork", "--kill-child", "--mount-proc", "--", self}, os.Args[1:]...)...)
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), workVariable+"="+work), os.Stdout, os.Stderr
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return c.Run()
}

// linkBuilt makes the directory of built, or links it to -hardware.built.
func linkBuilt() error {
	if *builtFlag == "" {
		return os.Mkdir(built(""), 0o755)
	}
	dir, err := filepath.Abs(*builtFlag)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(dir, 0o755), os.Symlink(dir, built("")))
}

// built returns the path of one of the programs, or of another file that test/suites/image/build
// writes.
func built(name string) string { return filepath.Join(work, "built", name) }
