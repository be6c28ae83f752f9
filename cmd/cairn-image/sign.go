package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn-image/disk"
	"cairn/cmd/cairn-image/fat"
	"cairn/cmd/cairn-image/internal/signing"
	"cairn/platform/plaintext"
)

// Files for Secure Boot on the boot partition.
const (
	// certificateName is the certificate in DER format, which firmware menus can import.
	certificateName = "secure-boot.cer"
	// enrolmentDir is where systemd-boot looks for keys when the firmware is in setup mode. By
	// default it enrols them without asking only in a virtual machine (loader.conf(5),
	// secure-boot-enroll). On real hardware, replacing the vendor's keys can disable the firmware of
	// a graphics or network card.
	enrolmentDir = "loader/keys/auto/"
)

func secureBootKeyCommand() *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:     "secure-boot-key FILE",
		Short:   "Create a key and a certificate for signing images for Secure Boot",
		Example: "  cairn-image secure-boot-key secure-boot.pem",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if n := len([]rune(name)); n == 0 || n > 64 { // RFC 5280, ub-common-name
				return fmt.Errorf("--name %q: want 1 to 64 characters", name)
			}
			text, err := signing.Generate(name, time.Now())
			if err != nil {
				return err
			}
			if err := writeNew(args[0], func(f *os.File) error { _, err := f.Write(text); return err }); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s has the private key and its certificate. Keep it off the cluster's machines.\n", args[0])
			return err
		},
	}
	c.Flags().StringVar(&name, "name", "cairn Secure Boot key", "name of the certificate, as the firmware shows it")
	return c
}

// signOptions are the flags of the sign command.
type signOptions struct {
	key, certificate, passwordFile, out string
	xz                                  bool
}

func signCommand() *cobra.Command {
	var o signOptions
	c := &cobra.Command{
		Use:   "sign --key FILE --out FILE IMAGE",
		Short: "Sign an image for Secure Boot",
		Long: `Sign an image's boot loader and system for Secure Boot, and put the certificate on its boot
partition for enrolment. An update that the bundle command makes from a signed image is signed too.

Signing a signed image with another key adds a second signature.`,
		Example: "  cairn-image sign --key secure-boot.pem --out signed.img cairn-amd64.img.xz",
		Args:    cobra.ExactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return o.run(c.OutOrStdout(), args[0]) },
	}
	f := c.Flags()
	f.StringVar(&o.key, "key", "", "file with the private RSA key in PEM, DER or PKCS #12 format, and usually its certificate")
	f.StringVar(&o.certificate, "certificate", "", "file with the key's certificate, if --key does not contain it")
	f.StringVar(&o.passwordFile, "password-file", "", "file with the password of an encrypted key")
	f.StringVar(&o.out, "out", "", "file to write the signed image to; may be IMAGE")
	f.BoolVar(&o.xz, "xz", false, "also write an xz-compressed copy, with the suffix .xz")
	require(c, "key", "out")
	return c
}

func (o *signOptions) run(out io.Writer, image string) error {
	if ext := path.Ext(o.out); ext == ".xz" || ext == ".zst" {
		return fmt.Errorf("--out %s: the signed image is not compressed; give a name that ends in .img, and add --xz", o.out)
	}
	if virtualFormat(o.out) == "qcow2" {
		return fmt.Errorf("--out %s: the signed image is raw; give a name that ends in .img, and convert it with `cairn-image flash`", o.out)
	}
	if o.key == "" {
		return errors.New("--key is empty: name the file with the private key")
	}
	key, err := o.readKey()
	if err != nil {
		return err
	}
	_, layout, _, err := openImage(image)
	if err != nil {
		return err
	}
	if err := signImage(&layout, key); err != nil {
		return fmt.Errorf("%s: %w", image, err)
	}
	target := buildOptions{out: o.out, xz: o.xz}
	if slices.ContainsFunc(layout.Boot, func(f fat.File) bool { return strings.EqualFold(f.Name, settingsName) }) {
		target.config = settingsName // keeps the image private
	}
	if err := target.writeImage(layout); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s is signed for Secure Boot by %q\nSHA-256 of the certificate: %x\n", o.out, key.Certificate.Subject, sha256.Sum256(key.Certificate.Raw))
	return err
}

func (o *signOptions) readKey() (_ signing.Key, err error) {
	files := []signing.File{{Name: o.key}, {Name: o.certificate}, {Name: o.passwordFile}}
	for i, f := range files {
		if f.Name == "" {
			continue
		}
		if files[i].Content, err = plaintext.ReadFile(f.Name); err != nil {
			return signing.Key{}, err
		}
	}
	password := plaintext.Decode(files[2].Content)
	return signing.Parse(files[0], files[1], strings.TrimRight(string(password), "\r\n"))
}

// signImage signs the EFI executables of an image, and replaces the files for enrolment.
func signImage(l *disk.Layout, key signing.Key) error {
	if !slices.ContainsFunc(l.Boot, func(f fat.File) bool { return f.Name == unifiedName }) {
		return errors.New("the image for the board " + l.Board + " does not boot with UEFI, so it cannot use Secure Boot")
	}
	l.Boot = slices.DeleteFunc(l.Boot, func(f fat.File) bool { return f.Name == certificateName || strings.HasPrefix(f.Name, enrolmentDir) })
	for i, f := range l.Boot {
		if !strings.EqualFold(path.Ext(f.Name), ".efi") {
			continue
		}
		signed, err := key.Sign(f.Data)
		if err != nil {
			return fmt.Errorf("sign %s: %w", f.Name, err)
		}
		l.Boot[i].Data = signed
	}
	enrolment, err := key.Enrolment()
	if err != nil {
		return err
	}
	l.Boot = append(l.Boot, fat.File{Name: certificateName, Data: key.Certificate.Raw})
	for _, name := range slices.Sorted(maps.Keys(enrolment)) {
		l.Boot = append(l.Boot, fat.File{Name: enrolmentDir + name, Data: enrolment[name]})
	}
	return nil
}
