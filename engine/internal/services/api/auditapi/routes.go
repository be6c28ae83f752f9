package auditapi

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/mod/sumdb/tlog"

	"cairn/engine/ensemble"
	"cairn/engine/internal/audit"
	"cairn/engine/internal/services/api"
	"cairn/engine/internal/services/auditor"
	"cairn/engine/internal/services/records"
)

// readTimeout leaves a request the time to hash a large backlog or subtree.
const readTimeout = 10 * time.Minute

// Routes adds the routes to the table.
func (s *Service) Routes(t *api.Table) {
	route := func(id, method, path, summary, description string, timeout time.Duration) api.Route {
		return api.Route{ID: id, Method: method, Path: path, Tag: "Audit trails", Summary: summary, Description: description, Access: api.Kafka, Timeout: timeout}
	}
	const topic, partition = "/topics/{topic}/audit", "/topics/{topic}/audit/{partition}"
	api.Handle(t, route("getAuditKey", "GET", "/audit/key", "Get the key that verifies checkpoints", "The key is created for the first audited topic.", 0), s.key)
	rotate := route("rotateAuditKey", "POST", "/audit/key", "Replace the key that signs checkpoints", "The trails continue. Earlier checkpoints need the earlier key.", 0)
	rotate.Access = api.Admins
	api.Handle(t, rotate, s.rotateKey)
	origins := route("startAuditOrigins", "POST", "/audit/origins", "Continue all audit trails under new origins",
		"Call it after a cold backup or a disk snapshot was restored, before producers resume.", readTimeout)
	origins.Access = api.Admins
	api.Handle(t, origins, s.newOrigins)
	api.Handle(t, route("getAudit", "GET", topic, "Get the latest checkpoints of a topic", "", 0), s.status)
	api.Handle(t, route("signAudit", "POST", topic, "Sign a topic's new records now",
		"The checkpoints cover all records that were committed before the request.", readTimeout), s.sign)
	api.Handle(t, route("getAuditTree", "GET", partition+"/tree", "Get the stored subtrees of a partition",
		"A verifier continues from the subtrees of the deleted records.", 0), s.tree)
	api.Handle(t, route("proveRecord", "GET", partition+"/proof", "Prove that a record is in a partition's tree",
		"Returns an inclusion proof of RFC 6962.", readTimeout), s.proveRecord)
	api.Handle(t, route("proveConsistency", "GET", partition+"/consistency", "Prove that a partition's tree extends an earlier one",
		"Returns a consistency proof of RFC 6962.", readTimeout), s.proveConsistency)
}

// AuditKey is the cluster's public key.
type AuditKey struct {
	Key string `json:"key" doc:"An Ed25519 verifier key for signed notes (c2sp.org/signed-note)."`
}

// AuditOrigins is the result of starting new origins.
type AuditOrigins struct {
	Trails int32 `json:"trails" doc:"The number of partitions whose trail continues under a new origin."`
}

// Audit is the state of a topic's audit trails.
type Audit struct {
	Enabled    bool             `json:"enabled" doc:"New records are signed. The trails remain if auditing is turned off."`
	Key        string           `json:"key,omitempty"`
	Partitions []AuditPartition `json:"partitions" doc:"The partitions that have a checkpoint."`
}

// AuditPartition is the latest checkpoint of a partition.
type AuditPartition struct {
	Partition   int32      `json:"partition"`
	Checkpoint  string     `json:"checkpoint" doc:"The signed note. The other fields repeat it, and prove nothing."`
	Origin      string     `json:"origin"`
	Size        api.Int64  `json:"size" doc:"The number of records in the tree."`
	Root        string     `json:"root"`
	Offset      api.Int64  `json:"offset" doc:"The tree has the committed records below this offset."`
	StartOffset api.Int64  `json:"start_offset" doc:"Records below this offset can no longer be verified."`
	Trimmed     api.Int64  `json:"trimmed" doc:"Offsets that have left the trail other than by retention."`
	SignedMs    api.Int64  `json:"signed_ms"`
	Previous    *AuditLink `json:"previous,omitempty"`
}

// AuditLink names the last checkpoint of a partition's previous origin.
type AuditLink struct {
	Reason string    `json:"reason" enum:"restored,truncated,changed"`
	Origin string    `json:"origin"`
	Size   api.Int64 `json:"size"`
	Root   string    `json:"root"`
}

// AuditTree is a partition's tree, as complete subtrees that hold all leaves in order.
type AuditTree struct {
	Checkpoint string         `json:"checkpoint"`
	Subtrees   []AuditSubtree `json:"subtrees"`
}

// AuditSubtree is a complete subtree.
type AuditSubtree struct {
	Level  int32     `json:"level" doc:"The subtree has 2^level leaves."`
	Offset api.Int64 `json:"offset" doc:"The offset of its first record."`
	Hash   string    `json:"hash"`
}

// AuditProof is an inclusion proof or a consistency proof.
type AuditProof struct {
	Size       api.Int64  `json:"size" doc:"The size of the tree that the proof leads to."`
	Checkpoint string     `json:"checkpoint,omitempty" doc:"The checkpoint of that size, if it is the latest."`
	Hashes     []string   `json:"hashes"`
	Index      *api.Int64 `json:"index,omitempty" doc:"The index of the record's leaf."`
	Leaf       string     `json:"leaf,omitempty" doc:"The record's leaf, in base64."`
}

// AuditTopic is the input of a route for a topic.
type AuditTopic struct {
	Topic     string `path:"topic"`
	Partition *int32 `query:"partition" minimum:"0" doc:"Only this partition."`
}

// AuditTrail is the input of a route for a partition.
type AuditTrail struct {
	Topic     string `path:"topic"`
	Partition int32  `path:"partition" minimum:"0"`
}

func (s *Service) key(ctx context.Context, _ *struct{}) (out AuditKey, err error) {
	if err = s.auditor.Sync(ctx); err == nil {
		out.Key, err = s.auditor.PublicKey()
	}
	if err == nil && out.Key == "" {
		return out, api.Errorf(http.StatusNotFound, "no_audit_key", "the cluster has no audit key yet; it is created for the first topic with cairn.audit=true")
	}
	return out, problemOf(err)
}

func (s *Service) rotateKey(ctx context.Context, _ *struct{}) (out AuditKey, err error) {
	if s.auditor == nil {
		return out, noKafka()
	}
	out.Key, err = s.auditor.RotateKey(ctx)
	return out, problemOf(err)
}

func (s *Service) newOrigins(ctx context.Context, _ *struct{}) (AuditOrigins, error) {
	if s.auditor == nil {
		return AuditOrigins{}, noKafka()
	}
	trails, err := s.auditor.NewOrigins(ctx)
	return AuditOrigins{int32(trails)}, problemOf(err)
}

func noKafka() error {
	return api.WithStatus(http.StatusNotImplemented, errors.New("this node does not serve Kafka"))
}

// open checks that the caller may read a topic, and returns the selected partitions.
func (s *Service) open(ctx context.Context, name string, only *int32) (t *records.Topic, partitions []int32, err error) {
	client, err := api.KafkaClient(ctx)
	if err == nil {
		err = s.auditor.Sync(ctx)
	}
	if err == nil {
		t, err = records.Open(ctx, client, name)
	}
	if err == nil {
		err = t.CheckRead()
	}
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return nil, nil, api.Errorf(http.StatusNotFound, "unknown_topic_or_partition", "topic %s does not exist", name)
	case err != nil:
		return nil, nil, problemOf(err)
	case only != nil && *only >= t.Partitions():
		return nil, nil, api.Errorf(http.StatusNotFound, "unknown_topic_or_partition", "%v", &records.PartitionError{Topic: name, Partition: *only, Partitions: t.Partitions()})
	case only != nil:
		return t, []int32{*only}, nil
	}
	for p := range t.Partitions() {
		partitions = append(partitions, p)
	}
	return t, partitions, nil
}

func (s *Service) status(ctx context.Context, in *AuditTopic) (Audit, error) {
	_, partitions, err := s.open(ctx, in.Topic, in.Partition)
	if err != nil {
		return Audit{}, err
	}
	return s.describe(in.Topic, partitions)
}

func (s *Service) sign(ctx context.Context, in *AuditTopic) (Audit, error) {
	_, partitions, err := s.open(ctx, in.Topic, in.Partition)
	if err == nil {
		err = problemOf(s.auditor.Sign(ctx, in.Topic, partitions))
	}
	if err != nil {
		return Audit{}, err
	}
	return s.describe(in.Topic, partitions)
}

func (s *Service) describe(topic string, partitions []int32) (out Audit, err error) {
	out = Audit{Enabled: s.auditor.Enabled(topic), Partitions: []AuditPartition{}}
	for _, index := range partitions {
		trail, err := s.auditor.Trail(topic, index)
		if errors.Is(err, auditor.ErrNotAudited) || errors.Is(err, auditor.ErrNotBegun) {
			continue
		}
		if err != nil {
			return out, problemOf(err)
		}
		p := AuditPartition{
			Partition: index, Checkpoint: trail.Checkpoint, Origin: trail.Origin, Size: api.Int64(trail.Tree.Size()), Root: trail.Tree.Root().String(),
			Offset: api.Int64(trail.Offset), StartOffset: api.Int64(trail.StartOffset), Trimmed: api.Int64(trail.Trimmed), SignedMs: api.Int64(trail.Time.UnixMilli()),
		}
		if l := trail.Previous; l != nil {
			p.Previous = &AuditLink{l.Reason, l.Origin, api.Int64(l.Size), l.Root.String()}
		}
		out.Partitions = append(out.Partitions, p)
	}
	out.Key, err = s.auditor.PublicKey()
	return out, problemOf(err)
}

func (s *Service) trail(ctx context.Context, in *AuditTrail) (*records.Topic, audit.State, error) {
	t, _, err := s.open(ctx, in.Topic, &in.Partition)
	if err != nil {
		return nil, audit.State{}, err
	}
	trail, err := s.auditor.Trail(in.Topic, in.Partition)
	return t, trail, problemOf(err)
}

func (s *Service) tree(ctx context.Context, in *AuditTrail) (AuditTree, error) {
	_, trail, err := s.trail(ctx, in)
	out := AuditTree{Checkpoint: trail.Checkpoint, Subtrees: []AuditSubtree{}}
	for _, sub := range trail.Tree.Subtrees {
		out.Subtrees = append(out.Subtrees, AuditSubtree{int32(sub.Level), api.Int64(sub.Offset), sub.Hash.String()})
	}
	return out, err
}

// AuditProofRequest is the common input of the proofs.
type AuditProofRequest struct {
	AuditTrail
	Size *int64 `query:"size" minimum:"1" doc:"The size of an earlier checkpoint to prove against. The default is the latest."`
}

func (s *Service) proveRecord(ctx context.Context, in *struct {
	AuditProofRequest
	Offset int64 `query:"offset" required:"true" minimum:"0"`
},
) (AuditProof, error) {
	var found audit.Inclusion
	out, err := s.prove(ctx, &in.AuditProofRequest, func(t *audit.Tree, size int64, read audit.Read) (_ []tlog.Hash, err error) {
		if found, err = t.ProveRecord(in.Offset, size, read); err != nil {
			return nil, fmt.Errorf("offset %d: %w", in.Offset, err)
		}
		return found.Hashes, nil
	})
	out.Index, out.Leaf = new(api.Int64(found.Index)), base64.StdEncoding.EncodeToString(found.Leaf)
	return out, err
}

func (s *Service) proveConsistency(ctx context.Context, in *struct {
	AuditProofRequest
	From int64 `query:"from" required:"true" minimum:"1" doc:"The size of the earlier tree."`
},
) (AuditProof, error) {
	return s.prove(ctx, &in.AuditProofRequest, func(t *audit.Tree, size int64, read audit.Read) ([]tlog.Hash, error) {
		return t.ProveConsistency(in.From, size, read)
	})
}

func (s *Service) prove(ctx context.Context, in *AuditProofRequest, f func(*audit.Tree, int64, audit.Read) ([]tlog.Hash, error)) (AuditProof, error) {
	t, trail, err := s.trail(ctx, &in.AuditTrail)
	if err != nil {
		return AuditProof{}, err
	}
	out := AuditProof{Size: api.Int64(trail.Tree.Size()), Checkpoint: trail.Checkpoint, Hashes: []string{}}
	if in.Size != nil && *in.Size != trail.Tree.Size() {
		out.Size, out.Checkpoint = api.Int64(*in.Size), ""
	}
	err = s.auditor.Prove(ctx, t, in.Partition, &trail, func(read audit.Read) error {
		hashes, err := f(&trail.Tree, int64(out.Size), read)
		for _, h := range hashes {
			out.Hashes = append(out.Hashes, h.String())
		}
		return err
	})
	return out, problemOf(err)
}

// problemOf gives a status to an error of the auditor. It returns nil for nil.
func problemOf(err error) error {
	for _, known := range [...]struct {
		err    error
		status int
		code   string
	}{
		{auditor.ErrNotAudited, http.StatusConflict, "not_audited"},
		{auditor.ErrNotBegun, http.StatusServiceUnavailable, "unavailable"},
		{audit.ErrNoLeaf, http.StatusNotFound, "not_in_audit_tree"},
		{audit.ErrExpired, http.StatusGone, "records_expired"},
		{audit.ErrMismatch, http.StatusConflict, "audit_mismatch"},
		{ensemble.ErrNoQuorum, http.StatusServiceUnavailable, "unavailable"},
		{ensemble.ErrUncertain, http.StatusServiceUnavailable, "unavailable"},
		{ensemble.ErrNotLeader, http.StatusServiceUnavailable, "unavailable"},
		{ensemble.ErrFull, http.StatusServiceUnavailable, "unavailable"},
	} {
		if errors.Is(err, known.err) {
			return api.Errorf(known.status, known.code, "%v", err)
		}
	}
	return err
}
