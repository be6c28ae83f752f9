package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/previous"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/api"
	"cairn/engine/broker"
	"cairn/engine/storage/backup/envelope"
	"cairn/platform/terminal"
)

// encryptionFlags lists the flags of `cairn backup` that choose the encryption.
var encryptionFlags = []string{"passphrase-file", "recipient", "recipients-file", "no-encryption"}

func addFullBackupFlags(c *cobra.Command) {
	f := c.Flags()
	f.Bool("all", false, "make a full backup, which is the default")
	f.String("passphrase-file", "", "encrypt the backup with the passphrase in the first line of this file")
	f.StringArray("recipient", nil, "encrypt the backup for this age public key (age1…); can be repeated")
	f.StringArray("recipients-file", nil, "encrypt the backup for the age public keys in this file; can be repeated")
	f.Bool("no-encryption", false, "do not encrypt the backup, even if it contains the CA's private key or password hashes")
	f.Bool("quiet", false, "do not show progress")
	c.AddCommand(backupKeygenCommand(), initCommand(), listCommand(), verifyCommand(), pruneCommand(), deleteCommand())
}

func backupKeygenCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "keygen FILE", Short: "Create the keys for encrypting and signing backups", Args: cobra.ExactArgs(1),
		Long: "Write a new age private key to FILE, and print the public key. Pass the public key to a backup\n" +
			"connector's recipients, or to `cairn backup --recipient`.\n\n" +
			"For scheduled backups, add --signing-key-file, and set the connector's signing.key to the secret\n" +
			"in that file. A restore with FILE then refuses every run that the secret has not signed.\n\n" +
			"FILE is all that `cairn restore --identity` needs. Keep the whole file, away from the cluster's\n" +
			"machines.",
		Example: "  cairn backup keygen backup.key --signing-key-file backup.secret > backup.pub",
	}
	signing := c.Flags().String("signing-key-file", "", "also write a secret for a backup connector's signing.key to this new file")
	c.RunE = func(c *cobra.Command, args []string) error {
		public, err := backupfile.GenerateKey(args[0], *signing)
		if err != nil {
			return fmt.Errorf("backup keygen: %w", err)
		}
		out := cli.NewPrinter(c)
		out.Line(public)
		return cli.PrintJSON(out, map[string]any{"file": args[0], "recipient": public})
	}
	return c
}

// encryptionOf returns the encryption that the flags select, and its passphrase as keys. Without a
// flag it prompts for a passphrase. The last argument names the backup in an error.
func encryptionOf(c *cobra.Command, what string) (e envelope.Encryption, keys backupfile.Keys, err error) {
	recipients, _ := c.Flags().GetStringArray("recipient")
	files, _ := c.Flags().GetStringArray("recipients-file")
	plain, _ := c.Flags().GetBool("no-encryption")
	hasKeys, hasPassphrase := len(recipients)+len(files) > 0, c.Flags().Changed("passphrase-file")
	switch {
	case plain && (hasKeys || hasPassphrase) || hasKeys && hasPassphrase:
		return e, keys, cli.Usage("choose only one of a passphrase (--passphrase-file), public keys (--recipient, --recipients-file) and --no-encryption")
	case plain:
		return e, keys, nil
	case hasKeys:
		e, err = backupfile.WithRecipients(recipients, files)
	case !hasPassphrase && !terminal.Is(c.InOrStdin()):
		return e, keys, cli.Usage("%s is encrypted, but there is no terminal to prompt for a passphrase: use --passphrase-file, --recipient or --no-encryption", what)
	default:
		var passphrase string
		if passphrase, err = passphraseOf(c, "Passphrase for the backup: ", "Repeat the passphrase: "); err == nil {
			e, err = envelope.WithPassphrase(passphrase)
		}
		if err == nil {
			err = keys.AddPassphrase(passphrase)
		}
	}
	if err != nil {
		return e, keys, &cli.ExitError{Code: cli.ExitUsage, Err: err}
	}
	return e, keys, nil
}

// passphraseOf reads the passphrase from --passphrase-file, or else from the terminal. All prompts must
// get the same answer.
func passphraseOf(c *cobra.Command, prompts ...string) (string, error) {
	if file, _ := c.Flags().GetString("passphrase-file"); c.Flags().Changed("passphrase-file") {
		passphrase, err := backupfile.ReadPassphrase(file)
		if err != nil {
			return "", fmt.Errorf("--passphrase-file: %w", err)
		}
		return passphrase, nil
	}
	replies, err := terminal.Prompt(c.InOrStdin().(*os.File), c.ErrOrStderr(), prompts...)
	if err != nil {
		return "", err
	}
	if replies[0] != replies[len(replies)-1] {
		return "", errors.New("the passphrases differ")
	}
	return strings.TrimSpace(replies[0]), nil
}

// adminHTTPClientOf returns a client for a route that always requires an admin. Unless the flags
// name a node or a user, it uses the Unix socket, even if the node's ports require no login.
func adminHTTPClientOf(c *cobra.Command) (*cli.HTTPClient, error) {
	user, _ := c.Flags().GetString("user")
	if own, _ := c.Flags().GetString("cert"); user != "" || own != "" {
		return cli.HTTPClientOf(c)
	}
	return cli.LocalHTTPClientOf(c)
}

// The node's refusal begins with adminRequired. adminAdvice replaces the rest, which is meant for
// any HTTP client.
const (
	adminRequired = "a full backup or restore requires an admin: "
	adminAdvice   = "run the command on a node's machine as root or as a member of the group cairn, without --http " +
		"(if the node was started with --data, set CAIRN_DATA to that directory); " +
		"or create an admin with `cairn user create NAME --role admin` and pass --user"
)

// sendStream sends a request without a time limit. The header and the body are nil, or those of a
// backup. It returns the body of a successful response, which the caller must close.
func sendStream(ctx context.Context, at *cli.HTTPClient, method, path string, header http.Header, body io.Reader) (io.ReadCloser, error) {
	if header == nil {
		header = http.Header{"Content-Type": {"application/json"}}
	}
	resp, err := at.Do(ctx, method, path, header, body)
	if err != nil {
		return nil, cli.Unreachable("cairn's HTTP API", at.At, "--http", err)
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp.Body, nil
	}
	defer resp.Body.Close()                                  //nolint:errcheck // read-only
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // a partial reason is still useful
	failed := cli.ErrorOf(resp.StatusCode, text)
	switch {
	case failed.Status == http.StatusNotFound:
		failed.Message = at.At + " does not support this kind of backup or restore: upgrade that node"
	case strings.HasPrefix(failed.Message, adminRequired):
		failed.Message = adminRequired + adminAdvice
	}
	return nil, failed
}

// backupAll writes a full backup to a file or to standard output.
func backupAll(c *cobra.Command, to string) error {
	if err := checkTarget(to, backupfile.Full); err != nil {
		return err
	}
	encryption, keys, err := encryptionOf(c, "a full backup (one without --znodes)")
	if err != nil {
		return err
	}
	at, err := adminHTTPClientOf(c)
	if err != nil {
		return err
	}
	if cli.IsStdout(to) {
		out, err := cli.TakeStdout(c)
		if err != nil {
			return err
		}
		return downloadBackup(c.Context(), c, at, to, backupfile.NewStream(out), encryption)
	}
	ctx, stop := signal.NotifyContext(c.Context(), os.Interrupt, syscall.SIGTERM) // to delete the temporary file
	defer stop()
	file, err := backupfile.Create(to, keys)
	if err != nil {
		return err
	}
	defer file.Discard()
	err = downloadBackup(ctx, c, at, to, file, encryption)
	if err == nil && file.Aside != "" {
		cli.Note(c, "the former %s is encrypted and may not be a backup, so it was kept as %s; delete it if you do not need it", to, file.Aside)
	}
	return err
}

// backupOutput is a backupfile.Output or a backupfile.Stream.
type backupOutput interface {
	Save(io.Reader, envelope.Encryption, backupfile.Progress) (broker.BackupSummary, int64, error)
}

func downloadBackup(ctx context.Context, c *cobra.Command, at *cli.HTTPClient, to string, file backupOutput, encryption envelope.Encryption) error {
	// The command encrypts the backup itself, after it has verified the content.
	body, err := sendStream(ctx, at, http.MethodPost, api.Prefix+"/backup?unencrypted=true", nil, nil)
	if previous.LacksParameter(err, "unencrypted") {
		body, err = sendStream(ctx, at, http.MethodPost, api.Prefix+"/backup", nil, nil)
	}
	var summary broker.BackupSummary
	var size int64
	if err == nil {
		defer body.Close() //nolint:errcheck // read-only
		meter := cli.NewProgressMeter(c, "Backing up")
		summary, size, err = file.Save(body, encryption, meter.Update)
		meter.Finish(err)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("interrupted; %s was not written", to)
	case err != nil:
		return err
	}
	return printSummary(c, fmt.Sprintf("Wrote %s (%s)", cli.OutputName(to), cli.Mebibytes(size)), summary, map[string]any{"file": to, "bytes": size})
}

// printSummary describes a full backup after the given words. With --json it adds the fields to the
// object instead.
func printSummary(c *cobra.Command, lead string, s broker.BackupSummary, fields map[string]any) error {
	out := cli.NewPrinter(c)
	when := s.Time.UTC().Format(time.RFC3339)
	out.Line(fmt.Sprintf("%s: %s, %s, %s, %s and %s, as of %s.", lead, cli.Count(s.Topics, "topic"), cli.Count(s.Partitions, "partition"),
		cli.Count(s.Records, "record"), cli.Count(s.Groups, "group"), cli.Count(s.Znodes, "znode"), when))
	for _, note := range s.Notes {
		out.Line("Note: " + note + ".")
	}
	fields["time"], fields["cluster_id"], fields["notes"] = when, s.ClusterID, append([]string{}, s.Notes...)
	fields["topics"], fields["partitions"], fields["records"] = s.Topics, s.Partitions, s.Records
	fields["groups"], fields["nodes"] = s.Groups, s.Znodes
	return cli.PrintJSON(out, fields)
}
