package backup

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/api"
	"cairn/engine/broker"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/envelope"
	"cairn/platform/terminal"
)

// fullOnlyFlags lists the flags of `cairn restore` that apply only to a full backup, and
// fullRestoreFlags adds those that decrypt a backup.
var (
	fullOnlyFlags    = []string{"check", "keep-expired", "topic"}
	fullRestoreFlags = append([]string{"passphrase-file", "identity"}, fullOnlyFlags...)
)

func addFullRestoreFlags(c *cobra.Command) {
	f := c.Flags()
	f.String("passphrase-file", "", "decrypt a backup with the passphrase in the first line of this file")
	f.StringArray("identity", nil, "decrypt a backup with the age private key in this file; can be repeated")
	f.Bool("check", false, "only verify a full backup and describe its content; no node is contacted")
	f.Bool("keep-expired", false, "set retention.ms=-1 on the topics of a full backup, so that the restored records never expire")
	f.Var(new(commaList), "topic", "restore only this topic of a full or scheduled backup, while the cluster keeps serving; "+
		"with --from-kafka: import only the topics that match these patterns, such as 'orders,sensors.*'")
	f.String("as", "", "with --topic: the name of the new topic (default: the original name)")
	f.Bool("cancel", false, "instead of restoring, delete the topics of an unfinished full restore and serve Kafka clients again")
	f.Bool("yes", false, "do not ask for confirmation; required in a script if the restore deletes or overwrites znodes")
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
	if in.Scope == backupfile.Znodes {
		flag = cli.FirstSet(c, fullOnlyFlags...)
	}
	switch other := cli.FirstSet(c, "data", "memory"); {
	case in.Scope != backupfile.Full && flag == "":
		return false, nil
	case in.Scope != backupfile.Full:
		return true, fmt.Errorf("--%s applies only to a full backup, and %s is not one, or its first bytes are damaged", flag, name)
	case other == "data":
		return true, cli.Usage("%s is a full backup, which can only be restored into a running node: start the node, "+
			"and set CAIRN_DATA to its data directory instead of --data", name)
	case other != "":
		return true, cli.Usage("%s is a full backup, which can only be restored into a running node: start the node, and omit --%s", name, other)
	}
	return true, restoreAll(c, name, in)
}

// keysOf returns the secrets that the flags give for a backup. It prompts for a passphrase if the
// backup needs one.
func keysOf(c *cobra.Command, name string, kind envelope.Kind) (keys backupfile.Keys, err error) {
	files, _ := c.Flags().GetStringArray("identity")
	switch kind {
	case envelope.PublicKey:
		if len(files) == 0 {
			return keys, cli.Usage("%s is encrypted for a public key: give the file with the private key with --identity", name)
		}
		for _, file := range files {
			if err := keys.AddFile(file); err != nil {
				return keys, cli.Usage("--identity: %w", err)
			}
		}
	case envelope.Passphrase:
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
	case envelope.Unencrypted:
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
	to, err := destinationOf(c)
	if err != nil {
		return err
	}
	return verifyAndRestore(c, to, name, map[string]any{"file": name}, func(progress backupfile.Progress, use func(io.Reader) error) error {
		r, err := in.Content(keys, progress)
		if err != nil {
			return err
		}
		return use(r)
	})
}

// destinationOf returns the node to restore into, or nil with --check. It may prompt for a password,
// so call it before the long verification.
func destinationOf(c *cobra.Command) (*cli.HTTPClient, error) {
	if onlyCheck, _ := c.Flags().GetBool("check"); onlyCheck {
		return nil, nil
	}
	return adminHTTPClientOf(c)
}

// content passes a decrypted full backup to use. It can be called repeatedly.
type content func(progress backupfile.Progress, use func(io.Reader) error) error

// verifyAndRestore validates a whole backup, and then sends it to the node, if there is one.
func verifyAndRestore(c *cobra.Command, to *cli.HTTPClient, name string, fields map[string]any, read content) error {
	var summary broker.BackupSummary
	var measured archive.Meter
	topic, as := topicOf(c)
	meter := cli.NewProgressMeter(c, "Verifying")
	err := read(meter.Update, func(r io.Reader) (err error) {
		summary, err = broker.WalkBackup(r, measured.Add)
		return err
	})
	if meter.Finish(err); err != nil {
		return fmt.Errorf("%s: %w; nothing was changed", name, err)
	}
	if to == nil {
		return printSummary(c, name+" is intact", summary, fields)
	}
	err = confirmingZnodeLoss(c, func(replace bool) error {
		meter := cli.NewProgressMeter(c, "Restoring")
		err := read(meter.Update, func(r io.Reader) (err error) {
			summary.Notes, err = uploadBackup(c, to, r, summary, measured.Sizes(topic), replace)
			return err
		})
		meter.Finish(err)
		return err
	})
	if err != nil {
		return err
	}
	if topic != "" {
		fields["topic"], name = as, fmt.Sprintf("topic %s as %s. Read %s", topic, as, name)
	}
	return printSummary(c, "Restored "+name, summary, fields)
}

// topicOf returns the only topic to restore and its new name, or empty strings.
func topicOf(c *cobra.Command) (topic, as string) {
	topic, _ = c.Flags().GetString("topic")
	as, _ = c.Flags().GetString("as")
	return topic, cmp.Or(as, topic)
}

// uploadBackup sends a decrypted backup to a node, and returns the node's notes about the restore.
func uploadBackup(c *cobra.Command, at *cli.HTTPClient, content io.Reader, s broker.BackupSummary, sizes *archive.Sizes, replaceZnodes bool) ([]string, error) {
	keepExpired, _ := c.Flags().GetBool("keep-expired")
	query := url.Values{
		"bytes": {strconv.FormatInt(sizes.Bytes, 10)}, "batch_bytes_max": {strconv.FormatInt(sizes.BatchBytesMax, 10)}, "keep_expired": {strconv.FormatBool(keepExpired)},
	}
	if replaceZnodes {
		query.Set("replace_znodes", "true")
	}
	route := "/restore?"
	var notes []string
	if topic, as := topicOf(c); topic != "" {
		route, notes = "/restore/topic?", s.Notes
		query.Del("keep_expired")
		query["topic"], query["as"] = []string{topic}, []string{as}
	}
	var reply api.RestoreResult
	body, err := sendStream(c.Context(), at, http.MethodPost, api.Prefix+route+query.Encode(), uploadHeader(sizes), content)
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
	// A node of an earlier release omits the backup's own notes when it restores one topic.
	reply.Notes = slices.DeleteFunc(reply.Notes, func(note string) bool { return slices.Contains(notes, note) })
	return append(notes, reply.Notes...), nil
}

// uploadHeader returns the header of a request whose body is a backup.
func uploadHeader(sizes *archive.Sizes) http.Header {
	return http.Header{
		"Content-Type": {"application/octet-stream"}, archive.SizesHeader: {sizes.Details()},
		"Expect": {"100-continue"}, // reject an unauthorized request before the upload
	}
}

// cancelRestore ends an unfinished full restore.
func cancelRestore(c *cobra.Command) error {
	at, err := adminHTTPClientOf(c)
	if err != nil {
		return err
	}
	body, err := sendStream(c.Context(), at, http.MethodDelete, api.Prefix+"/restore", nil, nil)
	if err != nil {
		return fmt.Errorf("cancel the restore: %w", err)
	}
	_ = body.Close() // the status has confirmed the result
	out := cli.NewPrinter(c)
	out.Line("Canceled the restore and deleted its topics. Znodes that it had already replaced stay as they are.")
	return cli.PrintJSON(out, map[string]any{"canceled": true})
}
