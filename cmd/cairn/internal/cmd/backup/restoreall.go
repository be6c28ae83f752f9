package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/internal/backupfile"
	"cairn/cmd/cairn/internal/cli"
	"cairn/engine/api"
	"cairn/engine/broker"
	"cairn/platform/terminal"
)

// fullRestoreFlags lists the flags of `cairn restore` that apply only to a full backup.
var fullRestoreFlags = []string{"passphrase-file", "identity", "check", "keep-expired"}

func addFullRestoreFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("passphrase-file", "", "decrypt a full backup with the passphrase in the first line of this file")
	f.StringArray("identity", nil, "decrypt a full backup with the age private key in this file; can be repeated")
	f.Bool("check", false, "only verify a full backup and describe its content; no node is contacted")
	f.Bool("keep-expired", false, "set retention.ms=-1 on the topics of a full backup, so that old records are not deleted after the restore")
	f.Bool("cancel", false, "instead of restoring, delete the topics of an unfinished full restore and serve Kafka clients again")
	f.Bool("quiet", false, "do not show progress")
}

// restoreIfFull restores a file if it is a full backup. It returns false if the caller should restore
// znodes instead: the name is empty or is not that of a readable full backup, and no flag asks for one.
func restoreIfFull(c *cobra.Command, name, path string) (full bool, err error) {
	flag := cli.FirstSet(c, fullRestoreFlags...)
	if name == "" && flag != "" {
		return true, cli.Usage("--%s applies only to a full backup", flag)
	}
	in, err := backupfile.Open(path)
	if err != nil {
		return flag != "", err
	}
	defer in.Close()
	switch other := cli.FirstSet(c, "data", "memory"); {
	case in.Kind == backupfile.Other && flag == "":
		return false, nil
	case in.Kind == backupfile.Other:
		return true, fmt.Errorf("--%s applies only to a full backup, and %s is not one, or its first bytes are damaged", flag, name)
	case other != "":
		return true, cli.Usage("%s is a full backup, which can only be restored into a running node: start the node, and omit --%s", name, other)
	}
	return true, restoreAll(c, name, in)
}

// keysOf returns the secrets that the flags give for a backup. It prompts for a passphrase if the
// backup needs one.
func keysOf(c *cobra.Command, name string, kind backupfile.Kind) (keys backupfile.Keys, err error) {
	files, _ := c.Flags().GetStringArray("identity")
	switch kind {
	case backupfile.PublicKey:
		if len(files) == 0 {
			return keys, cli.Usage("%s is encrypted for a public key: give the file with the private key with --identity", name)
		}
		for _, file := range files {
			if err := keys.AddFile(file); err != nil {
				return keys, cli.Usage("--identity: %w", err)
			}
		}
	case backupfile.Passphrase:
		if !c.Flags().Changed("passphrase-file") && !terminal.Is(c.InOrStdin()) {
			return keys, cli.Usage("%s is encrypted with a passphrase, but there is no terminal to prompt for it: use --passphrase-file", name)
		}
		passphrase, err := passphraseOf(c, "Passphrase of the backup: ")
		if err == nil {
			err = keys.AddPassphrase(passphrase)
		}
		if err != nil {
			return keys, &cli.ExitError{Code: cli.ExitUsage, Err: err}
		}
	case backupfile.Unencrypted, backupfile.Other:
		// Ignoring the flag would accept a file that anyone could have put in place of the encrypted one.
		if flag := cli.FirstSet(c, "passphrase-file", "identity"); flag != "" {
			return keys, cli.Usage("%s is not encrypted: if that is expected, omit --%s", name, flag)
		}
	}
	return keys, nil
}

// restoreAll verifies a whole full backup, and then sends it to a node.
func restoreAll(c *cobra.Command, name string, in *backupfile.Input) error {
	keys, err := keysOf(c, name, in.Kind)
	if err != nil {
		return err
	}
	onlyCheck, _ := c.Flags().GetBool("check")
	var at *cli.ConsoleClient
	if !onlyCheck { // prompt for the password before the long verification
		if at, err = adminConsoleOf(c); err != nil {
			return err
		}
	}
	meter := cli.NewProgressMeter(c, "Verifying")
	summary, err := in.Verify(keys, meter.Update)
	if meter.Finish(err); err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", name, err)
	}
	if onlyCheck {
		return printSummary(c, name+" is intact", summary, map[string]any{"file": name})
	}
	meter = cli.NewProgressMeter(c, "Restoring")
	content, err := in.Content(keys, meter.Update)
	if err == nil {
		summary.Notes, err = uploadBackup(c, at, content, summary)
	}
	if meter.Finish(err); err != nil {
		return err
	}
	return printSummary(c, "Restored "+name, summary, map[string]any{"file": name})
}

// uploadBackup sends a decrypted backup to a node, and returns the node's notes about the restore.
func uploadBackup(c *cobra.Command, at *cli.ConsoleClient, content io.Reader, s broker.BackupSummary) ([]string, error) {
	keepExpired, _ := c.Flags().GetBool("keep-expired")
	query := url.Values{
		"bytes": {strconv.FormatInt(s.Bytes, 10)}, "batch_bytes_max": {strconv.FormatInt(s.BatchBytesMax, 10)}, "keep_expired": {strconv.FormatBool(keepExpired)},
	}
	var reply api.RestoreResult
	body, err := postStream(c.Context(), at, "/restore?"+query.Encode(), "application/octet-stream", content)
	if errors.As(err, new(*cli.ExitError)) {
		return nil, fmt.Errorf("%w; then run the same command again", err)
	}
	if err != nil {
		return nil, err
	}
	defer body.Close() //nolint:errcheck // read-only
	if err := json.NewDecoder(body).Decode(&reply); err != nil {
		return nil, fmt.Errorf("read the response from %s: %w", at.At, err)
	}
	return reply.Notes, nil
}

// cancelRestore ends an unfinished full restore.
func cancelRestore(c *cobra.Command) error {
	at, err := adminConsoleOf(c)
	if err != nil {
		return err
	}
	body, err := postStream(c.Context(), at, "/restore/cancel", "application/json", nil)
	if err != nil {
		return fmt.Errorf("cancel the restore: %w", err)
	}
	_ = body.Close() // the status has confirmed the result
	out := cli.NewPrinter(c)
	out.Line("Canceled the restore and deleted its topics. Znodes that it had already replaced stay as they are.")
	return cli.PrintJSON(out, map[string]any{"canceled": true})
}
