package audit

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/command/audit/auditcheck"
	"cairn/engine/api"
)

const (
	// auditCallTime exceeds the node's own timeout for signing and proving.
	auditCallTime = 11 * time.Minute
	// auditBytesMax limits a response, and a file with a proof, which holds a whole record.
	auditBytesMax = 256 << 20
)

// Command returns `cairn audit`.
func Command() *cobra.Command {
	c := &cobra.Command{
		Use: "audit", Short: "Sign and verify the records of topics with cairn.audit=true",
		Long: "Each partition of an audited topic has a Merkle tree with signed checkpoints. Keep the key and\n" +
			"some checkpoints away from the cluster. They later show whether a record was changed, removed\n" +
			"or reordered.",
	}
	cli.AddHTTP(c)
	cli.Group(c)
	c.AddCommand(auditKey(), auditCheckpoint(), auditVerify(), auditProve(), auditNewOrigins())
	return c
}

func auditKey() *cobra.Command {
	c := &cobra.Command{
		Use: "key", Short: "Print the public key that verifies checkpoints", Args: cobra.NoArgs,
		Example: "  cairn audit key > site.pub\n  cairn audit key --rotate >> site.pub",
	}
	rotate := c.Flags().Bool("rotate", false, "replace the key first; earlier checkpoints still need the earlier key")
	c.RunE = func(c *cobra.Command, _ []string) error {
		method := http.MethodGet
		if *rotate {
			method = http.MethodPost
		}
		var found api.AuditKey
		if err := auditCall(c, method, "/audit/key", &found); err != nil {
			return err
		}
		return cli.NewPrinter(c).Result(found.Key, map[string]any{"key": found.Key})
	}
	return c
}

func auditNewOrigins() *cobra.Command {
	return &cobra.Command{
		Use: "new-origins", Short: "Continue all audit trails under new origins, after a cold restore", Args: cobra.NoArgs,
		Long: "Start a new history (an origin) for each audit trail, after the cluster's data was rolled back.\n\n" +
			"Run this command after you have restored a cold backup or a disk snapshot, or have run `cairn\n" +
			"cluster recover`, and before producers resume. Otherwise new checkpoints contradict those that\n" +
			"were signed before the rollback. Each new origin keeps the Merkle tree, and names the last\n" +
			"checkpoint of the old origin. `cairn restore` starts new origins by itself.",
		Example: "  cairn audit new-origins",
		RunE: func(c *cobra.Command, _ []string) error {
			var result api.AuditOrigins
			if err := auditCall(c, http.MethodPost, "/audit/origins", &result); err != nil {
				return err
			}
			return cli.NewPrinter(c).Result("Started a new origin for "+cli.Count(result.Trails, "audit trail")+".", map[string]any{"trails": result.Trails})
		},
	}
}

func auditCheckpoint() *cobra.Command {
	c := &cobra.Command{
		Use: "checkpoint TOPIC", Short: "Sign a topic's records now, and print its checkpoints", Args: cobra.ExactArgs(1),
		Long: "Sign and print a checkpoint for each partition of an audited topic. A checkpoint covers all\n" +
			"records that are committed so far.",
		Example: "  cairn audit checkpoint payments >> payments.checkpoints",
	}
	partition := c.Flags().Int32P("partition", "p", 0, "only this partition")
	c.RunE = func(c *cobra.Command, args []string) error {
		path := auditPath(args[0])
		if c.Flags().Changed("partition") {
			path += "?partition=" + strconv.Itoa(int(*partition))
		}
		var state api.Audit
		if err := auditCall(c, http.MethodPost, path, &state); err != nil {
			return fmt.Errorf("sign topic %s: %w", args[0], err)
		}
		for _, p := range state.Partitions {
			err := cli.NewPrinter(c).Result(strings.TrimSuffix(p.Checkpoint, "\n"), map[string]any{
				"topic": args[0], "partition": p.Partition, "origin": p.Origin, "size": int64(p.Size), "root": p.Root, "offset": int64(p.Offset), "checkpoint": p.Checkpoint,
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	return c
}

func auditProve() *cobra.Command {
	c := &cobra.Command{
		Use: "prove TOPIC OFFSET", Short: "Print a proof that a record is in a topic's audit trail", Args: cobra.ExactArgs(2),
		Long: "Print one record with the hashes that connect it to a signed checkpoint. With the public key,\n" +
			"`cairn audit verify --proof` checks that file without the cluster or any other record.",
		Example: "  cairn audit prove payments 4711 > payment.proof",
	}
	partition := c.Flags().Int32P("partition", "p", 0, "partition of the record")
	c.RunE = func(c *cobra.Command, args []string) error {
		offset, err := strconv.ParseInt(args[1], 10, 64)
		if err != nil || offset < 0 {
			return cli.Usage("the offset is %q, want an integer from 0", args[1])
		}
		proof, err := fetchProof(c, args[0], *partition, offset)
		if err != nil {
			return fmt.Errorf("prove %s-%d: %w", args[0], *partition, err)
		}
		return cli.NewPrinter(c).Result(strings.TrimSuffix(proof.String(), "\n"), map[string]any{
			"topic": args[0], "partition": *partition, "offset": offset, "index": proof.Index, "proof": proof.String(),
		})
	}
	return c
}

// fetchProof returns a proof that is valid under the key that the cluster states.
func fetchProof(c *cobra.Command, topic string, partition int32, offset int64) (*auditcheck.Proof, error) {
	var state api.Audit
	only := fmt.Sprintf("%s?partition=%d", auditPath(topic), partition)
	err := auditCall(c, http.MethodGet, only, &state)
	if err == nil && (state.Enabled || len(state.Partitions) == 0) { // the checkpoint then covers the record, and has the current key
		err = auditCall(c, http.MethodPost, only, &state)
	}
	var found api.AuditProof
	if err == nil {
		err = auditCall(c, http.MethodGet, fmt.Sprintf("%s/%d/proof?offset=%d", auditPath(topic), partition, offset), &found)
	}
	if err != nil {
		return nil, err
	}
	proof := &auditcheck.Proof{Leaf: found.Leaf, Index: int64(*cmp.Or(found.Index, new(api.Int64))), Hashes: found.Hashes, Checkpoint: found.Checkpoint}
	key, err := auditcheck.ParseKey(state.Key)
	if err != nil {
		return nil, err
	}
	record, checkpoint, err := proof.Verify(key)
	if err == nil && (record.Offset != offset || checkpoint.Topic != topic || checkpoint.Partition != partition) {
		err = errors.New("the node has sent the proof of another record")
	}
	return proof, err
}

func auditPath(topic string) string { return "/topics/" + url.PathEscape(topic) + "/audit" }

// auditCall sends a request without a body to /api/v1.
func auditCall(c *cobra.Command, method, path string, result any) error {
	area := cli.APIArea{Feature: "audit trails", Timeout: auditCallTime, ResponseBytesMax: auditBytesMax}
	return area.Send(c, method, path, nil, result)
}
