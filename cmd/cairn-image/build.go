package main

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/cmd/cairn-image/initramfs"
	"cairn/platform/appliance/bundle"
)

// buildOptions are the flags of the build command.
type buildOptions struct {
	board, cairn, packages, version, cmdline string
	out, kernelOut, initrdOut                string
	trust, setup                             string
	index                                    uint64
	config                                   string
	xz                                       bool
}

// versionWord matches the characters that os-release(5) allows in VERSION_ID, plus upper-case
// letters.
var versionWord = regexp.MustCompile(`^[0-9A-Za-z._+-]+$`)

func buildCommand() *cobra.Command {
	var o buildOptions
	c := &cobra.Command{
		Use:   "build --board BOARD --cairn FILE --packages DIR --out FILE",
		Short: "Build a disk image from Debian's kernel and the cairn binary",
		Long: `Build a disk image from Debian's kernel and the cairn binary.

The script cmd/cairn-image/fetch downloads the required Debian packages. Builds are
reproducible: the same packages, binary and options produce the same bytes.
SOURCE_DATE_EPOCH (Unix time) sets the timestamp of the files on the boot partition.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return o.run(c.OutOrStdout()) },
	}
	f := c.Flags()
	f.StringVar(&o.board, "board", "", "board type: amd64, arm64, pi (Raspberry Pi 3 to 5), or armv7 (which has no disk image)")
	f.StringVar(&o.cairn, "cairn", "", "the cairn binary, such as bin/cairn-linux-amd64 from make dist")
	f.StringVar(&o.packages, "packages", "", "directory with the downloaded Debian packages")
	f.StringVar(&o.version, "version", version, "version of the cairn binary")
	f.StringVar(&o.trust, "trust", "", "PEM file with the key that signs updates; only the public key goes into the image. Without it, machines accept no updates")
	f.Uint64Var(&o.index, "index", 0, "rollback index: machines reject updates with a lower index than their installed version, so increase it to prevent downgrades")
	f.StringVar(&o.cmdline, "cmdline", "", "kernel command line (default: the built-in command line for --board)")
	f.StringVar(&o.config, "config", "", "configuration file for the machines, copied to the boot partition as "+settingsName)
	f.StringVar(&o.setup, "setup", bundle.SetupOpen,
		"setup of a new machine in a browser: open (to its subnet), code (needs the code on its screen) or off")
	f.StringVar(&o.out, "out", "", "file to write the image to")
	f.BoolVar(&o.xz, "xz", false, "also write an xz-compressed copy, with the suffix .xz, for Raspberry Pi Imager and Etcher")
	f.StringVar(&o.kernelOut, "kernel-out", "", "write the kernel here, for qemu's -kernel")
	f.StringVar(&o.initrdOut, "initrd-out", "", "write the initramfs here, for qemu's -initrd")
	require(c, "board", "cairn", "packages")
	return c
}

func (o *buildOptions) run(out io.Writer) error {
	b, err := boardOf(o.board)
	if err != nil {
		return err
	}
	switch {
	case o.out == "" && o.kernelOut == "" && o.initrdOut == "":
		return errors.New("nothing to write: use --out FILE, or --kernel-out and --initrd-out")
	case o.out != "" && b.boot == nil:
		return fmt.Errorf("--out: the board %s has no disk image; use --kernel-out and --initrd-out", b.name)
	case o.out == "" && (o.config != "" || o.xz):
		return errors.New("--config and --xz require a disk image: use --out FILE")
	case !versionWord.MatchString(o.version):
		return fmt.Errorf("--version %q: want letters, digits, dots, hyphens, plus signs and underscores", o.version)
	}
	if o.cmdline == "" {
		o.cmdline = b.cmdline
	}
	written, err := fileTime(os.Getenv("SOURCE_DATE_EPOCH"))
	if err != nil {
		return err
	}
	var settings []byte
	if o.config != "" {
		if settings, err = readSettings(o.config); err != nil {
			return err
		}
	}
	cairn, err := os.ReadFile(o.cairn)
	if err != nil {
		return err
	}
	identity, err := o.identity()
	if err != nil {
		return err
	}
	if warning := staleness(o.packages, b, time.Now()); warning != "" {
		_, _ = fmt.Fprintln(out, "warning:", warning)
	}
	licences, compressed, err := o.licences(out, b, cairn)
	if err != nil {
		return err
	}
	s, err := assemble(b, o.packages, cairn, append(identity, compressed))
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(out, "kernel %s: %d bytes; initramfs with %d modules: %d bytes\n", s.release, len(s.kernel), s.modules, len(s.initrd))
	if err := writeBytes(o.kernelOut, s.kernel); err != nil {
		return err
	}
	if err := writeBytes(o.initrdOut, s.initrd); err != nil {
		return err
	}
	if o.out == "" {
		return nil
	}
	files, err := b.boot(b, o.packages, s, o.version, o.cmdline)
	if err != nil {
		return err
	}
	files = append(files, fat.File{Name: licencesName, Data: licences})
	if bytes.Contains(cairn, []byte(bundle.EncryptionMark)) {
		files = append(files, fat.File{Name: bundle.EncryptionFile, Data: []byte("This image supports an encrypted data partition.\r\n")})
	}
	image := disk.Layout{Version: o.version, Board: b.name, Index: o.index, Time: written, Boot: files, Hybrid: b.name == "pi"}
	if !image.Hybrid {
		image.Setup = disk.NewSetup()
	}
	if settings != nil {
		addSettings(&image, settings)
	}
	return o.writeImage(image)
}

// writeImage writes the image, and a compressed copy if --xz is set.
func (o *buildOptions) writeImage(image disk.Layout) error {
	write := func(name string, write func(*os.File) error) error {
		return writeFile(name, func(f *os.File) error {
			if o.config != "" { // the configuration contains the join secret
				if err := f.Chmod(0o600); err != nil {
					return err
				}
			}
			return write(f)
		})
	}
	if err := write(o.out, func(f *os.File) error { return disk.Write(f, image) }); err != nil || !o.xz {
		return err
	}
	return write(o.out+".xz", func(compressed *os.File) error {
		f, err := os.Open(o.out)
		if err != nil {
			return err
		}
		return errors.Join(disk.Pack(compressed, f), f.Close())
	})
}

// identity returns the initramfs files that tell a running image its version, how it may be
// claimed, and which update keys to trust.
func (o *buildOptions) identity() ([]initramfs.File, error) {
	release, err := bundle.ReleaseText(bundle.Manifest{Version: o.version, Board: o.board, Index: o.index})
	if err != nil {
		return nil, err
	}
	files := []initramfs.File{{Path: "/" + bundle.ReleaseFile, Body: release}}
	switch o.setup {
	case bundle.SetupOpen, "":
	case bundle.SetupCode, bundle.SetupOff:
		files = append(files, initramfs.File{Path: "/" + bundle.SetupFile, Body: []byte(o.setup)})
	default:
		return nil, fmt.Errorf("--setup %q: want open, code or off", o.setup)
	}
	if o.trust == "" {
		return files, nil
	}
	keys, err := os.ReadFile(o.trust)
	if err != nil {
		return nil, err
	}
	if private, err := bundle.ParseSigner(keys); err == nil {
		public, err := x509.MarshalPKIXPublicKey(private.Public())
		if err != nil {
			return nil, err
		}
		keys = pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})
	}
	if _, err := bundle.ParseTrusted(keys); err != nil {
		return nil, fmt.Errorf("--trust %s: %w", o.trust, err)
	}
	return append(files, initramfs.File{Path: "/" + bundle.TrustedFile, Body: keys}), nil
}

// fileTime parses SOURCE_DATE_EPOCH (reproducible-builds.org). The default is 1980, the earliest
// year in FAT. Using the current time would make builds irreproducible.
func fileTime(epoch string) (time.Time, error) {
	if epoch == "" {
		return time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC), nil
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH=%s: want seconds since 1970", epoch)
	}
	return time.Unix(seconds, 0).UTC(), nil
}

// writeBytes writes body to the named file. It does nothing if name is empty.
func writeBytes(name string, body []byte) error {
	if name == "" {
		return nil
	}
	return writeFile(name, func(f *os.File) error {
		_, err := f.Write(body)
		return err
	})
}

// writeFile writes a temporary file and renames it to name once it is complete.
func writeFile(name string, write func(*os.File) error) error {
	f, err := os.Create(name + ".tmp")
	if err != nil {
		return err
	}
	err = errors.Join(write(f), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), os.Remove(f.Name()))
	}
	return nil
}
