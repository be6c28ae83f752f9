package cli

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

const keystoreFixtures = "../../../platform/keystore/testdata/"

func TestCommandsReadKeyStores(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca, err := os.ReadFile(keystoreFixtures + "ca.pem")
	for name, text := range map[string]string{"password": "\ufeffchangeit\r\n", "ca.pem": "\ufeff " + strings.ReplaceAll(string(ca), "\n", "\r\n ")} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"--ca DIR/ca.pem --cert FIX/plain.pem": "",
		"--ca FIX/trust-new.p12 --ca-password-file DIR/password --cert FIX/ber.p12 --cert-password-file DIR/password": "",
		"--ca FIX/trust-new.p12":                "use --ca-password-file",
		"--ca FIX/ca.der --cert FIX/modern.pem": "use --cert-password-file",
		"--ca FIX/ca.der --cert FIX/chain.pem":  "has no private key",
	} {
		c := &cobra.Command{}
		AddLogin(c)
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.NewReplacer("DIR", dir, "FIX/", keystoreFixtures).Replace(args[i])
		}
		if err := c.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		cfg, err := tlsOf(c)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
		if err != nil {
			continue
		}
		if got, _ := cfg.GetClientCertificate(&tls.CertificateRequestInfo{AcceptableCAs: [][]byte{[]byte("another CA")}}); got.Leaf == nil {
			t.Errorf("%s: the certificate is withheld from a server that names another CA", line)
		}
	}
}
