package machine

import (
	"crypto/hmac"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/platform/appliance/claim"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
	"cairn/platform/plaintext"
)

// fingerprintDigitsMin is what a machine's screen shows.
const fingerprintDigitsMin = 24

var (
	errNotLocked = errors.New("the machine is not locked")
	errOtherKey  = errors.New("the machine cannot prove that this is its recovery key, so the key was not sent; " +
		"if the key is right, add --fingerprint with the digits on the machine's screen")
	errOtherMachine = errors.New("the machine has another fingerprint, so the key was not sent")
)

// unconfirmedError is about a machine that was encrypted with the key, as a stolen one was too.
type unconfirmedError struct{ fingerprint string }

func (unconfirmedError) Error() string {
	return "the key was not sent, because a stolen machine could have this address: " +
		"add --fingerprint with the digits on the machine's screen, or --yes if no machine or disk with this key is missing"
}

func machineUnlock() *cobra.Command {
	c := &cobra.Command{
		Use: "unlock", Short: "Open a locked machine with the recovery key", Args: cobra.NoArgs,
		Long: "Unlock an encrypted machine with the recovery key, if no peer or TPM unlocks it. The command\n" +
			"needs no login, and sends the key only to the machine with the fingerprint that you give or\n" +
			"confirm. The machine's screen shows it. With --yes, any machine that was encrypted with the key\n" +
			"gets it, even a stolen one that has taken the address.",
		Example: "  cairn machine unlock --http 192.168.1.10 --recovery-key-file cairn-recovery-key.txt",
	}
	readKey := addRecoveryKey(c)
	fingerprint := c.Flags().String("fingerprint", "", "send the key only to the machine whose screen shows this fingerprint")
	yes := c.Flags().Bool("yes", false, "do not ask to compare the fingerprint; only if no machine or disk with this key is missing")
	c.RunE = func(c *cobra.Command, _ []string) error {
		key, err := readKey()
		if err != nil {
			return err
		}
		digits := strings.ToLower(strings.NewReplacer(" ", "", ":", "").Replace(*fingerprint))
		if *fingerprint != "" && len(digits) < fingerprintDigitsMin {
			return cli.Usage("--fingerprint needs at least %d digits", fingerprintDigitsMin)
		}
		err = sendKey(c, key, func(shown *x509.Certificate) error { return checkIdentity(shown, key, digits, *yes) })
		if machine, ok := errors.AsType[unconfirmedError](err); ok && cli.IsInteractive(c) {
			if !cli.Confirm(c, "Does the machine's screen show the fingerprint "+claim.Abbreviate(machine.fingerprint)+"?") {
				return errOtherMachine
			}
			err = sendKey(c, key, func(shown *x509.Certificate) error { return checkIdentity(shown, key, machine.fingerprint, false) })
		}
		if err != nil {
			return err
		}
		return cli.NewPrinter(c).Result("the machine is unlocked, and its node is starting", map[string]any{"ok": true})
	}
	return c
}

// addRecoveryKey adds the flag, and returns the function that reads its file.
func addRecoveryKey(c *cobra.Command) func() (settings.RecoveryKey, error) {
	name := c.Flags().String("recovery-key-file", "", "file that contains the recovery key, or a cairn.toml that has it")
	return func() (key settings.RecoveryKey, _ error) {
		if *name == "" {
			return "", cli.Usage("--recovery-key-file is required")
		}
		file, err := plaintext.ReadFile(*name)
		if err == nil {
			text := plaintext.Decode(file)
			key, err = settings.RecoveryKeyIn(string(text))
		}
		if err != nil {
			return "", cli.Usage("--recovery-key-file: %w", err)
		}
		return key, nil
	}
}

// sendKey unlocks the machine, if its certificate passes the check.
func sendKey(c *cobra.Command, key settings.RecoveryKey, check func(*x509.Certificate) error) error {
	refusals := useLockedTLS(c, check)
	err := cli.HTTPCall(c, http.MethodPost, status.Unlock, status.UnlockRequest{RecoveryKey: string(key)}, nil)
	if err != nil && len(refusals) > 0 {
		return <-refusals
	}
	return err
}

// checkIdentity accepts the machine with the fingerprint. Without a fingerprint and with anyOwn, it
// accepts every machine that was encrypted with the key.
func checkIdentity(shown *x509.Certificate, key settings.RecoveryKey, fingerprint string, anyOwn bool) error {
	actual := claim.Fingerprint(shown.Raw)
	switch {
	case !strings.HasPrefix(actual, fingerprint):
		return errOtherMachine
	case fingerprint != "":
		return nil
	case !hmac.Equal([]byte(shown.Subject.SerialNumber), []byte(key.Endorse(shown.RawSubjectPublicKeyInfo))):
		return errOtherKey
	case !anyOwn:
		return unconfirmedError{actual}
	}
	return nil
}

// useLockedTLS makes the command connect without a login, and only to a locked machine that passes the
// check. The channel receives the first reason for refusing a machine.
func useLockedTLS(c *cobra.Command, check func(*x509.Certificate) error) <-chan error {
	refusals := make(chan error, 1)
	cli.UseTLS(c, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection checks the certificate itself
		VerifyConnection: func(s tls.ConnectionState) error {
			err := errNotLocked
			if shown := s.PeerCertificates[0]; shown.Subject.CommonName == status.LockedName {
				err = check(shown)
			}
			if err != nil && len(refusals) == 0 {
				refusals <- err
			}
			return err
		},
	})
	return refusals
}

// explainLocked replaces the error of a failed handshake, if the machine says that it is locked.
func explainLocked(c *cobra.Command, err error) error {
	if _, remote := cli.AddressGiven(c, "http"); err == nil || !remote || !handshakeFailed(err) {
		return err
	}
	useLockedTLS(c, func(*x509.Certificate) error { return nil }) // the request has no secret
	var lock status.LockStatus
	if cli.HTTPCallWithin(15*time.Second, c, http.MethodGet, status.Lock, nil, &lock) == nil {
		reasons := plaintext.EscapeText(strings.Join(lock.Reasons, "; "))
		return fmt.Errorf("the machine says that it is locked: %s. `cairn machine unlock` opens it", reasons)
	}
	return err
}

// handshakeFailed recognizes the errors that --ca, --secret-file and plain HTTP get from a locked machine.
func handshakeFailed(err error) bool {
	text := err.Error()
	return strings.Contains(text, "certificate") || strings.Contains(text, "tls:") ||
		strings.Contains(text, "machine key") || strings.Contains(text, "HTTPS")
}
