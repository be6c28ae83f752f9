package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
)

const keystoreFixtures = "../../platform/keystore/testdata/"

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
		addLogin(c)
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

func TestOutputStaysText(t *testing.T) {
	t.Parallel()
	const name = "a\x1b[2J\u009b\xfc\n\tb"
	var out bytes.Buffer
	for _, p := range []printer{{w: &out}, {w: &out, json: true}} {
		p.line(name)
		if err := p.table([]string{"GROUP"}, [][]any{{name}}); err != nil {
			t.Fatal(err)
		}
	}
	out.Write(printer{terminal: true}.payload([]byte(name)))
	out.WriteString(cairn("", "dump", name).errs)
	if got := out.String(); strings.ContainsAny(got, "\x1b\u009b\ufffd") || !strings.Contains(got, "GROUP\n"+`a\x1b[2J\u009b\xfc\x0a\x09b`+"\n") {
		t.Errorf("%q", got)
	}
	if got := (printer{}).payload([]byte(name)); string(got) != name {
		t.Errorf("a pipe gets %q instead of the exact bytes", got)
	}
}

func TestUnreachableAdvertisedAddressIsExplained(t *testing.T) {
	t.Parallel()
	dial := explainAdvertised(func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}, []string{"seed:9092"})
	for address, want := range map[string]bool{"seed:9092": false, "container:9092": true} {
		if _, err := dial(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), "CAIRN_KAFKA_ADVERTISE") != want {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestClientConfigNotesAnUnknownUser(t *testing.T) {
	s := serveBox(t, map[string]string{"listeners": "SASL_SSL://127.0.0.1:0"})
	t.Setenv("CAIRN_DATA", s.data)
	if got := cairn("correct horse\n", "user", "create", "anna"); got.code != exitOK {
		t.Fatalf("%+v", got)
	}
	for _, c := range []struct{ user, client, out, note string }{
		{"anna", "kcat", "sasl.username=anna\n", ""},
		{"ana", "confluent-kafka", `"sasl.password": os.environ["KAFKA_PASSWORD"],`, `user "ana" does not exist`},
		{"anna", "kazoo", "DIGEST-MD5", "cannot log in to ZooKeeper"},
	} {
		got := cairn("", "client-config", "--user", c.user, "--for", c.client)
		if got.code != exitOK || !strings.Contains(got.out, c.out) || !strings.Contains(got.errs, c.note) || c.note == "" && got.errs != "" {
			t.Errorf("%+v, want %+v", got, c)
		}
	}
}
