package audit

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/cmd/cairn/cli"
	"cairn/cmd/cairn/cli/kafkaops"
	"cairn/cmd/cairn/command/audit/auditcheck"
	"cairn/engine/api"
)

// auditVerifier holds the flags and the state of `cairn audit verify`.
type auditVerifier struct {
	keyFlag, proof, checkpointTopic, origin, copyOf string
	files                                           []string
	partitions                                      []int32
	shift                                           int64
	allowTrimmed, noRetention                       bool

	topic  string
	key    auditcheck.Key
	client *kgo.Client
	kept   map[int32][]*auditcheck.Checkpoint
}

func auditVerify() *cobra.Command {
	c := &cobra.Command{
		Use: "verify [TOPIC] --key FILE", Short: "Check a topic, its copy, or a proof against signed checkpoints", Args: cobra.MaximumNArgs(1),
		Long: "Read a topic's records, compute their Merkle tree on this machine, and compare it with the\n" +
			"checkpoints that you have kept and with the cluster's latest checkpoints. The exit code is 0\n" +
			"only if all partitions match.",
		Example: "  cairn audit verify payments --key site.pub --checkpoints payments.checkpoints\n" +
			"  cairn audit verify shop7.payments --copy-of payments --key site.pub --checkpoint-topic shop7.cairn-audit -b kafka.example.com\n" +
			"  cairn audit verify --key site.pub --proof payment.proof",
	}
	cli.AddBootstrap(c)
	v, f := new(auditVerifier), c.Flags()
	f.StringVar(&v.keyFlag, "key", "", "public key from cairn audit key, or a file with one such key per line, or - for standard input")
	f.StringArrayVar(&v.files, "checkpoints", nil, "file with checkpoints that you have kept, or - for standard input; can be repeated")
	f.StringVar(&v.checkpointTopic, "checkpoint-topic", "", "topic with checkpoints, in the same cluster as TOPIC")
	f.StringVar(&v.origin, "origin", "", "use only the checkpoints whose origin contains this text, such as a topic ID")
	f.Int32SliceVarP(&v.partitions, "partition", "p", nil, "only these partitions")
	f.BoolVar(&v.allowTrimmed, "allow-trimmed", false, "accept that DeleteRecords or the disk budget has deleted the oldest records")
	f.BoolVar(&v.noRetention, "no-retention", false, "fail if a record that your checkpoints cover has been deleted; for topics without a retention limit")
	f.StringVar(&v.copyOf, "copy-of", "", "TOPIC is an uplink's copy of the topic with this name, in any Kafka cluster")
	f.Int64Var(&v.shift, "shift", 0, "with --copy-of: a record's original offset minus its offset in the copy")
	f.StringVar(&v.proof, "proof", "", "check a file of cairn audit prove instead of a topic, or standard input if it is -")
	c.RunE = func(c *cobra.Command, args []string) error {
		hasCheckpoints := len(v.files) > 0 || v.checkpointTopic != ""
		switch {
		case v.keyFlag == "":
			return cli.Usage("specify the public key with --key; `cairn audit key` prints it")
		case (v.proof == "") == (len(args) == 0):
			return cli.Usage("specify either a topic or --proof")
		case v.proof != "" && (hasCheckpoints || v.copyOf != ""):
			return cli.Usage("a proof contains its checkpoint, and takes only --key")
		case v.copyOf != "" && !hasCheckpoints:
			return cli.Usage("--copy-of needs --checkpoints or --checkpoint-topic")
		case v.copyOf == "" && v.shift != 0:
			return cli.Usage("--shift needs --copy-of")
		case v.noRetention && !hasCheckpoints:
			return cli.Usage("--no-retention needs --checkpoints or --checkpoint-topic")
		case v.noRetention && v.allowTrimmed:
			return cli.Usage("--no-retention and --allow-trimmed exclude each other")
		}
		if err := v.loadKey(c); err != nil {
			return fmt.Errorf("--key: %w", err)
		}
		if v.proof != "" {
			return v.verifyProof(c)
		}
		v.topic = args[0]
		return v.verifyTopic(c, hasCheckpoints)
	}
	return c
}

func (v *auditVerifier) loadKey(c *cobra.Command) (err error) {
	if v.key, err = auditcheck.ParseKey(v.keyFlag); err == nil {
		return nil
	}
	text, err := ReadAuditFile(c, v.keyFlag, "key")
	if err == nil {
		v.key, err = auditcheck.ParseKey(string(text))
	}
	return err
}

func (v *auditVerifier) verifyProof(c *cobra.Command) error {
	text, err := ReadAuditFile(c, v.proof, "proof")
	if err != nil {
		return err
	}
	proof, err := auditcheck.ParseProof(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", v.proof, err)
	}
	r, checkpoint, err := proof.Verify(v.key)
	if err != nil {
		return fmt.Errorf("%s: %w", v.proof, err)
	}
	out := fmt.Sprintf("The proof is valid: %s-%d had this record at offset %d, in the checkpoint of %s.",
		checkpoint.Topic, checkpoint.Partition, r.Offset, checkpoint.Time.Format(time.RFC3339))
	fields := map[string]any{"valid": true, "topic": checkpoint.Topic, "partition": checkpoint.Partition, "offset": r.Offset, "origin": checkpoint.Origin, "size": checkpoint.Size}
	if r.Opaque != nil {
		fields["batch_sha256"] = fmt.Sprintf("%x", r.Opaque)
		return cli.NewPrinter(c).Result(fmt.Sprintf("%s\nThe leaf has only the SHA-256 of the stored records: %x", out, r.Opaque), fields)
	}
	show := func(data []byte) (string, any) {
		if data == nil {
			return "null", nil
		}
		return fmt.Sprintf("%q", data), string(data)
	}
	var key, value string
	key, fields["key"] = show(r.Key)
	value, fields["value"] = show(r.Value)
	out += fmt.Sprintf("\ntimestamp %s\nkey       %s\nvalue     %s", time.UnixMilli(r.Timestamp).UTC().Format(time.RFC3339Nano), key, value)
	headers := []map[string]any{}
	for _, h := range r.Headers {
		text, data := show(h.Value)
		out, headers = out+fmt.Sprintf("\nheader    %q %s", h.Key, text), append(headers, cli.LosslessJSON(map[string]any{"key": h.Key, "value": data}))
	}
	fields["timestamp_ms"], fields["headers"] = r.Timestamp, headers
	return cli.NewPrinter(c).Result(out, fields)
}

// loadCheckpoints collects the topic's checkpoints from the files and the topic of checkpoints.
func (v *auditVerifier) loadCheckpoints(c *cobra.Command) error {
	wanted := func(c *auditcheck.Checkpoint) bool {
		return c.Topic == cmp.Or(v.copyOf, v.topic) && strings.Contains(c.Origin, v.origin)
	}
	selection := "the topic " + cmp.Or(v.copyOf, v.topic)
	if v.origin != "" {
		selection += fmt.Sprintf(" with %q in its origin", v.origin)
	}
	var all []*auditcheck.Checkpoint
	for _, name := range v.files {
		text, err := ReadAuditFile(c, name, "checkpoint")
		if err != nil {
			return err
		}
		found, err := v.key.Read(bytes.NewReader(text))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if !slices.ContainsFunc(found, wanted) {
			return fmt.Errorf("%s has no checkpoint of %s", name, selection)
		}
		all = append(all, found...)
	}
	if v.checkpointTopic != "" {
		found, err := v.key.ReadTopic(c.Context(), v.client, v.checkpointTopic, wanted)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return fmt.Errorf("the topic %s has no checkpoint of %s that is signed with this key", v.checkpointTopic, selection)
		}
		all = append(all, found...)
	}
	v.kept = map[int32][]*auditcheck.Checkpoint{}
	for _, checkpoint := range all {
		if wanted(checkpoint) {
			v.kept[checkpoint.Partition] = append(v.kept[checkpoint.Partition], checkpoint)
		}
	}
	return nil
}

func (v *auditVerifier) verifyTopic(c *cobra.Command, hasCheckpoints bool) (err error) {
	if v.client, err = cli.Kafka(c); err != nil {
		return err
	}
	defer v.client.Close()
	if err := v.loadCheckpoints(c); err != nil {
		return err
	}
	partitions, err := kafkaops.CountPartitions(c.Context(), v.client, v.topic)
	if err != nil {
		return err
	}
	if v.partitions == nil {
		v.partitions = slices.Collect(maps.Keys(v.kept))
		for p := range partitions {
			v.partitions = append(v.partitions, p)
		}
	}
	selected, failed := slices.Compact(slices.Sorted(slices.Values(v.partitions))), 0
	for _, p := range selected {
		result, err := v.verifyPartition(c, p, partitions)
		if errors.As(err, new(*cli.ExitError)) {
			return err
		}
		if err == nil && v.noRetention {
			err = result.Complete(v.kept[p])
		}
		if err != nil {
			failed++
		}
		if err := v.print(cli.NewPrinter(c), p, result, err); err != nil {
			return err
		}
	}
	if !hasCheckpoints {
		cli.Note(c, "only the cluster's latest checkpoints were used; pass --checkpoints to detect a rewrite by someone who controls the cluster")
	}
	if failed > 0 {
		return fmt.Errorf("the verification of %s has failed for %d of %d partitions", v.topic, failed, len(selected))
	}
	return nil
}

func (v *auditVerifier) verifyPartition(c *cobra.Command, index, partitions int32) (none auditcheck.Result, err error) {
	log := &auditcheck.Partition{Client: v.client, Topic: v.topic, Index: index, Copied: v.copyOf != ""}
	switch {
	case index < 0 || index >= partitions:
		return none, errors.New("the topic has no such partition")
	case log.Copied && v.kept[index] == nil:
		return none, errors.New("there is no checkpoint of this partition; select the others with --partition")
	case log.Copied:
		return auditcheck.Copy(c.Context(), log, v.shift, v.kept[index])
	}
	var tree api.AuditTree
	if err := auditCall(c, http.MethodGet, fmt.Sprintf("%s/%d/tree", auditPath(v.topic), index), &tree); err != nil {
		return none, err
	}
	latest, err := v.key.Open(tree.Checkpoint)
	if err == nil && (latest.Topic != v.topic || latest.Partition != index) {
		err = errors.New("it belongs to another partition")
	}
	if err != nil {
		return none, fmt.Errorf("the cluster's latest checkpoint: %w", err)
	}
	var subtrees []auditcheck.Subtree
	for _, s := range tree.Subtrees {
		hash, err := auditcheck.ParseHashes([]string{s.Hash})
		if err != nil {
			return none, fmt.Errorf("the cluster's tree: %w", err)
		}
		subtrees = append(subtrees, auditcheck.Subtree{Level: int(s.Level), Offset: int64(s.Offset), Hash: hash[0]})
	}
	return auditcheck.Original(c.Context(), log, latest, subtrees, v.kept[index], v.allowTrimmed)
}

func (v *auditVerifier) print(p cli.Printer, index int32, r auditcheck.Result, err error) error {
	name := fmt.Sprintf("%s-%d", v.topic, index)
	fields := map[string]any{"topic": v.topic, "partition": index, "valid": err == nil}
	if err != nil {
		verdict := "NOT VERIFIED"
		if auditcheck.IsFailure(err) {
			verdict = "MISMATCH"
		}
		fields["error"], fields["mismatch"] = err.Error(), auditcheck.IsFailure(err)
		return p.Result(fmt.Sprintf("%s: %s: %v", name, verdict, err), fields)
	}
	maps.Copy(fields, map[string]any{
		"records": r.Records, "from_offset": r.From, "to_offset": r.To, "checkpoints": r.Checkpoints, "expired_checkpoints": r.Expired,
		"earlier_offsets": r.Earlier, "unsigned_offsets": r.Unsigned,
	})
	text := fmt.Sprintf("%s: OK: no records from offset %d on", name, r.From)
	if r.Records > 0 {
		text = fmt.Sprintf("%s: OK: %s at offsets %d to %d", name, cli.Count(r.Records, "record"), r.From, r.To-1)
	}
	text += "; " + cli.Count(r.Checkpoints, "kept checkpoint") + " matched"
	if r.Expired > 0 {
		text += fmt.Sprintf(", %d too old to check", r.Expired)
	}
	if r.Earlier > 0 {
		text += "; " + cli.Count(r.Earlier, "earlier offset") + " not covered"
	}
	if r.Unsigned > 0 {
		text += "; " + cli.Count(r.Unsigned, "later offset") + " not covered"
	}
	return p.Result(text, fields)
}
