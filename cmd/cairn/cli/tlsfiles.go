package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"cairn/platform/keystore"
	"cairn/platform/plaintext"
)

// tlsOf returns the TLS configuration that the flags specify, or nil for no TLS.
func tlsOf(c *cobra.Command) (*tls.Config, error) {
	file, _ := c.Flags().GetString("ca")
	own, _ := c.Flags().GetString("cert")
	if file == "" {
		if own != "" {
			return nil, Usage("--cert requires TLS: also use --ca with the cluster's CA certificate")
		}
		return nil, nil
	}
	trusted, err := readStore(c, "ca", keystore.Source.Trusted)
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool()}
	for _, ca := range trusted {
		cfg.RootCAs.AddCert(ca)
	}
	if own == "" {
		return cfg, nil
	}
	if cfg.Certificates, err = readStore(c, "cert", keystore.Source.Certificates); err != nil {
		return nil, err
	}
	unlisted := certificateNote(c.Context())
	user, _ := c.Flags().GetString("user")
	cfg.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		for i := range cfg.Certificates {
			if request.SupportsCertificate(&cfg.Certificates[i]) == nil {
				return &cfg.Certificates[i], nil
			}
		}
		// By default, Go would send no certificate, and the command would run anonymously instead
		// of reporting that the server rejects the certificate.
		unlisted.Store(user == "" && len(request.AcceptableCAs) > 0)
		return &cfg.Certificates[0], nil
	}
	return cfg, nil
}

// readStore parses the key store or trust store that a flag names. The store's password comes from
// the flag of the same name with the suffix -password-file. Either file may be a pipe.
func readStore[T any](c *cobra.Command, flag string, parse func(keystore.Source) (T, error)) (entries T, err error) {
	path, _ := c.Flags().GetString(flag)
	content, err := readOnce(c, path)
	if err == nil && len(content) == 0 {
		err = fmt.Errorf("%s contains no PEM certificate: the file is empty", path)
	}
	if err != nil {
		return entries, Usage("--%s: %w", flag, err)
	}
	source := keystore.Source{Path: path, Content: string(content)}
	if file, _ := c.Flags().GetString(flag + "-password-file"); file != "" {
		text, err := readOnce(c, file)
		if err != nil {
			return entries, Usage("--%s-password-file: %w", flag, err)
		}
		if source.Password, err = PasswordOf(text); err != nil {
			return entries, Usage("--%s-password-file: %w", flag, err)
		}
	}
	switch entries, err = parse(source); {
	case errors.Is(err, keystore.ErrUnknownFormat):
		return entries, Usage("--%s: %s contains no PEM certificate, and is not a PKCS12 or JKS file", flag, path)
	case errors.Is(err, keystore.ErrNoPassword):
		return entries, Usage("--%s: %w; use --%[1]s-password-file", flag, err)
	case err != nil:
		return entries, Usage("--%s: %w", flag, err)
	}
	return entries, nil
}

// fileKey is the context key for the content of a file.
type fileKey string

// readOnce reads a file. It keeps the content of a pipe, because a command may connect repeatedly.
func readOnce(c *cobra.Command, name string) ([]byte, error) {
	if info, err := os.Stat(name); err != nil || info.Mode().IsRegular() || c.Context() == nil {
		return plaintext.ReadFile(name)
	}
	if content, ok := c.Context().Value(fileKey(name)).([]byte); ok {
		return content, nil
	}
	content, err := plaintext.ReadFile(name)
	if err == nil {
		c.SetContext(context.WithValue(c.Context(), fileKey(name), content))
	}
	return content, err
}
