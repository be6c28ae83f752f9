package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/backup/backupfile"
	"cairn/engine/ensemble/dump"
	"cairn/engine/ensemble/zkserver/zkadmin"
	"cairn/engine/storage/backup/envelope"
	"cairn/platform/vfs"
)

// Command returns `cairn backup`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "backup [--znodes] --to FILE | --to-zookeeper DIR", Short: "Back up a running cluster, or only its znodes, to a file", Args: cobra.NoArgs,
		Long: "Write a consistent backup to a file while the cluster keeps serving. The backup includes every\n" +
			"write that was acknowledged before it began. Use `cairn restore` to restore it.\n\n" +
			"A full backup includes topics with their settings and committed records, group offsets, znodes,\n" +
			"users, ACLs, quotas, the security policy and the CA. This requires an admin or the node's Unix\n" +
			"socket. The file is encrypted with age; unless a flag says how, the command prompts for a\n" +
			"passphrase.\n\n" +
			"With --znodes, the backup has no topics or records. It includes the znodes, Kafka ACLs and\n" +
			"quotas, and is encrypted only if a flag says how. With --users it includes the users too, and is\n" +
			"encrypted like a full backup. No backup includes ephemeral znodes or sessions.\n\n" +
			"With --to-zookeeper, the znodes are written as the data directory of Apache ZooKeeper 3.8 or 3.9.",
		Example: "  cairn backup --to /backup/site.cairn\n  cairn backup --to /backup/site.cairn --recipients-file backup.pub\n" +
			"  cairn backup --znodes --to /backup/tree.cairn\n  cairn backup --to-zookeeper /var/lib/zookeeper",
	}
	addBackupFlags(c)
	addFullBackupFlags(c)
	to := c.Flags().String("to", "", "file to write the backup to, or - for standard output; a backup of the same kind is replaced once the new one is complete")
	zookeeper := c.Flags().String("to-zookeeper", "", "write the znodes in ZooKeeper's format to this dataDir, which must not contain snapshots or logs")
	znodes := c.Flags().Bool("znodes", false, "back up only the znodes, Kafka ACLs and quotas, without topics and records")
	users := c.Flags().Bool("users", false, "with --znodes: include the cluster's users, so that their passwords still work after a restore")
	c.RunE = func(c *cobra.Command, _ []string) (err error) {
		all, _ := c.Flags().GetBool("all")
		switch flag := cli.FirstSet(c, slices.Concat(encryptionFlags, []string{"all", "users"})...); {
		case (*to == "") == (*zookeeper == ""):
			return cli.Usage("specify either a file with --to or a ZooKeeper data directory with --to-zookeeper")
		case all && *znodes:
			return cli.Usage("specify either --all or --znodes")
		case *zookeeper != "" && flag != "":
			return cli.Usage("--%s requires --to: ZooKeeper's data format stores only znodes, without encryption", flag)
		case *zookeeper != "":
			err = backupToZooKeeper(c, *zookeeper)
		case *znodes:
			err = backupZnodes(c, *to, *users)
		default:
			err = backupAll(c, *to)
		}
		if err != nil {
			return fmt.Errorf("backup: %w", err)
		}
		return nil
	}
	return c
}

// addBackupFlags adds the flags that select a node's HTTP API and authenticate to it.
func addBackupFlags(c *cobra.Command) {
	cli.AddHTTP(c)
	c.Flags().String("auth", cli.EnvOr("CAIRN_AUTH", ""), "user:password for ZooKeeper's digest authentication; needed if the ACL of the root znode restricts access [env: CAIRN_AUTH]")
}

// commandRequest calls one of ZooKeeper's AdminServer commands. The caller closes the response
// body.
func commandRequest(c *cobra.Command, method, command string, query url.Values, body io.Reader) (*http.Response, error) {
	at, err := cli.HTTPClientOf(c)
	if err != nil {
		return nil, err
	}
	header := http.Header{"Authorization": {"ip"}} // authenticate by IP address; the root znode's ACL decides
	if auth, _ := c.Flags().GetString("auth"); auth != "" {
		header.Set("Authorization", "digest "+auth)
	}
	if body != nil {
		header.Set("Content-Type", "application/octet-stream")
		header.Set("Expect", "100-continue") // reject an unauthorized restore before the upload
	}
	resp, err := at.Do(c.Context(), method, "/commands/"+command+"?"+query.Encode(), header, body)
	if err != nil {
		return nil, cli.Unreachable("cairn", at.At, "--http", err)
	}
	if resp.StatusCode == http.StatusOK && resp.Header.Get("Content-Type") == "application/octet-stream" {
		return resp, nil
	}
	defer resp.Body.Close() //nolint:errcheck // read-only
	respBody, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return nil, fmt.Errorf("read the response from %s: %w", at.At, err)
	}
	if err := cli.AuthError(resp, respBody); err != nil {
		return nil, err
	}
	var reply struct {
		Error *string `json:"error"`
	}
	switch err := json.Unmarshal(respBody, &reply); {
	case err == nil && reply.Error != nil:
		return nil, refused(resp.StatusCode, *reply.Error)
	case resp.StatusCode != http.StatusOK || err != nil:
		return nil, fmt.Errorf("%s responded with %s: check that this is the HTTP port of a cairn node that serves ZooKeeper", at.At, resp.Status)
	}
	resp.Body = io.NopCloser(strings.NewReader(string(respBody)))
	return resp, nil
}

// refused turns the node's error response into an error that suggests a remedy.
func refused(status int, reason string) error {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%s: all permissions on the root znode are required; authenticate with --auth user:password", reason)
	case http.StatusPreconditionFailed:
		return &cli.StatusError{Status: status, Code: codeZnodesDiffer, Message: reason}
	case http.StatusOK: // the node is not serving
		return &cli.ExitError{Code: cli.ExitUnready, Err: errors.New(reason)}
	}
	return errors.New(reason)
}

// backupZnodes writes the znodes to a file or to standard output. The users' password hashes are
// secrets.
func backupZnodes(c *cobra.Command, to string, users bool) (err error) {
	if err := checkTarget(to, backupfile.Znodes); err != nil {
		return err
	}
	var encryption envelope.Encryption
	if users || cli.FirstSet(c, encryptionFlags...) != "" {
		if encryption, _, err = encryptionOf(c, "a backup with users"); err != nil {
			return err
		}
	}
	format := zkadmin.FormatCairn
	if users {
		format = zkadmin.FormatCairnUsers
		cli.CreatePrivately()
	}
	return backup(c, format, encryption, func(int64) string { return to })
}

// checkTarget refuses to replace a file of another kind, before the command prompts for anything.
func checkTarget(to string, scope backupfile.Scope) error {
	if cli.IsStdout(to) {
		return nil
	}
	return backupfile.CheckReplaceable(to, scope)
}

// backup downloads a snapshot in the given format and writes it to a file. The name function
// returns the file's name, given the snapshot's zxid.
func backup(c *cobra.Command, format string, encryption envelope.Encryption, name func(zxid int64) string) error {
	resp, err := commandRequest(c, http.MethodGet, "snapshot", url.Values{"format": {format}}, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close() //nolint:errcheck // read-only
	headerInt := func(header string, base int) (n int64) {
		if err == nil {
			n, err = strconv.ParseInt(strings.TrimPrefix(resp.Header.Get(header), "0x"), base, 64)
		}
		return n
	}
	zxid, nodes, left := headerInt("last_zxid", 16), headerInt("cairn_nodes", 10), headerInt("cairn_ephemerals_left_out", 10)
	if err != nil {
		return fmt.Errorf("the node's response has a missing or invalid header: %w", err)
	}
	to := name(zxid)
	size, err := saveSnapshot(c, to, resp.Body, encryption)
	if err != nil {
		return err
	}
	out := cli.NewPrinter(c)
	out.Line(fmt.Sprintf("Wrote %s: %s, %s, as of zxid 0x%x. Skipped %s.",
		cli.OutputName(to), cli.Count(nodes, "znode"), cli.Count(size, "byte"), zxid, cli.Count(left, "ephemeral znode")))
	cli.Note(c, "this backup has no topics, records or group offsets; a full backup saves those too")
	if out.JSON {
		return out.Object(map[string]any{"file": to, "nodes": nodes, "bytes": size, "zxid": fmt.Sprintf("0x%x", zxid), "ephemerals_left_out": left})
	}
	return nil
}

// saveSnapshot copies a snapshot to a file or to standard output, and returns its size.
func saveSnapshot(c *cobra.Command, to string, snapshot io.Reader, encryption envelope.Encryption) (size int64, err error) {
	if cli.IsStdout(to) {
		out, err := cli.TakeStdout(c)
		if err != nil {
			return 0, err
		}
		return backupfile.CopyZnodes(out, snapshot, encryption)
	}
	whole, err := filepath.Abs(to)
	if err != nil {
		return 0, err
	}
	err = vfs.ReplaceFile(vfs.OS(), whole, func(w io.Writer) (err error) {
		size, err = backupfile.CopyZnodes(w, snapshot, encryption)
		return err
	})
	return size, err
}

// backupToZooKeeper writes a snapshot into a ZooKeeper data directory. It fails if the directory
// already has snapshots or transaction logs.
func backupToZooKeeper(c *cobra.Command, dir string) error {
	at := filepath.Join(dir, "version-2")
	if err := vfs.OS().MkdirAll(at); err != nil {
		return err
	}
	entries, err := vfs.OS().List(at)
	if err != nil {
		return err
	}
	for _, f := range entries {
		if strings.HasPrefix(f.Name, "snapshot.") || strings.HasPrefix(f.Name, "log.") {
			return fmt.Errorf("%s already contains ZooKeeper data (%s): choose another directory", at, f.Name)
		}
	}
	return backup(c, zkadmin.FormatZooKeeper, envelope.Encryption{}, func(zxid int64) string { return filepath.Join(at, dump.SnapshotName(zxid)) })
}
