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

	v1 "cairn/engine/api"
	"cairn/engine/ensemble"
	"cairn/engine/servicekit/records"
	"cairn/engine/servicekit/route"
	"cairn/engine/services/audit"
	"cairn/engine/services/audit/auditor"
)

// readTimeout leaves a request the time to hash a large backlog or subtree.
const readTimeout = 10 * time.Minute

// Routes adds the routes to the table.
func (s *Service) Routes(t *route.Table) {
	newRoute := func(id, method, path, summary, description string, timeout time.Duration) route.Route {
		return route.Route{ID: id, Method: method, Path: path, Tag: "Audit trails", Summary: summary, Description: description, Access: route.Kafka, Timeout: timeout}
	}
	const topic, partition = "/topics/{topic}/audit", "/topics/{topic}/audit/{partition}"
	route.Handle(t, newRoute("getAuditKey", "GET", "/audit/key", "Get the key that verifies checkpoints", "The key is created for the first audited topic.", 0), s.key)
	rotate := newRoute("rotateAuditKey", "POST", "/audit/key", "Replace the key that signs checkpoints", "The trails continue. Earlier checkpoints need the earlier key.", 0)
	rotate.Access = route.Admins
	route.Handle(t, rotate, s.rotateKey)
	origins := newRoute("startAuditOrigins", "POST", "/audit/origins", "Continue all audit trails under new origins",
		"Call it after a cold backup or a disk snapshot was restored, before producers resume.", readTimeout)
	origins.Access = route.Admins
	route.Handle(t, origins, s.newOrigins)
	route.Handle(t, newRoute("getAudit", "GET", topic, "Get the latest checkpoints of a topic", "", 0), s.status)
	route.Handle(t, newRoute("signAudit", "POST", topic, "Sign a topic's new records now",
		"The checkpoints cover all records that were committed before the request.", readTimeout), s.sign)
	route.Handle(t, newRoute("getAuditTree", "GET", partition+"/tree", "Get the stored subtrees of a partition",
		"A verifier continues from the subtrees of the deleted records.", 0), s.tree)
	route.Handle(t, newRoute("proveRecord", "GET", partition+"/proof", "Prove that a record is in a partition's tree",
		"Returns an inclusion proof of RFC 6962.", readTimeout), s.proveRecord)
	route.Handle(t, newRoute("proveConsistency", "GET", partition+"/consistency", "Prove that a partition's tree extends an earlier one",
		"Returns a consistency proof of RFC 6962.", readTimeout), s.proveConsistency)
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

func (s *Service) key(ctx context.Context, _ *struct{}) (out v1.AuditKey, err error) {
	if err = s.auditor.Sync(ctx); err == nil {
		out.Key, err = s.auditor.PublicKey()
	}
	if err == nil && out.Key == "" {
		return out, route.Errorf(http.StatusNotFound, "no_audit_key", "the cluster has no audit key yet; it is created for the first topic with cairn.audit=true")
	}
	return out, problemOf(err)
}

func (s *Service) rotateKey(ctx context.Context, _ *struct{}) (out v1.AuditKey, err error) {
	if s.auditor == nil {
		return out, noKafka()
	}
	out.Key, err = s.auditor.RotateKey(ctx)
	return out, problemOf(err)
}

func (s *Service) newOrigins(ctx context.Context, _ *struct{}) (v1.AuditOrigins, error) {
	if s.auditor == nil {
		return v1.AuditOrigins{}, noKafka()
	}
	trails, err := s.auditor.NewOrigins(ctx)
	return v1.AuditOrigins{Trails: int32(trails)}, problemOf(err)
}

func noKafka() error {
	return route.WithStatus(http.StatusNotImplemented, errors.New("this node does not serve Kafka"))
}

// open checks that the caller may read a topic, and returns the selected partitions.
func (s *Service) open(ctx context.Context, name string, only *int32) (t *records.Topic, partitions []int32, err error) {
	client, err := route.KafkaClient(ctx)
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
		return nil, nil, route.Errorf(http.StatusNotFound, "unknown_topic_or_partition", "topic %s does not exist", name)
	case err != nil:
		return nil, nil, problemOf(err)
	case only != nil && *only >= t.Partitions():
		return nil, nil, route.Errorf(http.StatusNotFound, "unknown_topic_or_partition", "%v", &records.PartitionError{Topic: name, Partition: *only, Partitions: t.Partitions()})
	case only != nil:
		return t, []int32{*only}, nil
	}
	for p := range t.Partitions() {
		partitions = append(partitions, p)
	}
	return t, partitions, nil
}

func (s *Service) status(ctx context.Context, in *AuditTopic) (v1.Audit, error) {
	_, partitions, err := s.open(ctx, in.Topic, in.Partition)
	if err != nil {
		return v1.Audit{}, err
	}
	return s.describe(in.Topic, partitions)
}

func (s *Service) sign(ctx context.Context, in *AuditTopic) (v1.Audit, error) {
	_, partitions, err := s.open(ctx, in.Topic, in.Partition)
	if err == nil {
		err = problemOf(s.auditor.Sign(ctx, in.Topic, partitions))
	}
	if err != nil {
		return v1.Audit{}, err
	}
	return s.describe(in.Topic, partitions)
}

func (s *Service) describe(topic string, partitions []int32) (out v1.Audit, err error) {
	out = v1.Audit{Enabled: s.auditor.Enabled(topic), Partitions: []v1.AuditPartition{}}
	for _, index := range partitions {
		trail, err := s.auditor.Trail(topic, index)
		if errors.Is(err, auditor.ErrNotAudited) || errors.Is(err, auditor.ErrNotBegun) {
			continue
		}
		if err != nil {
			return out, problemOf(err)
		}
		p := v1.AuditPartition{
			Partition: index, Checkpoint: trail.Checkpoint, Origin: trail.Origin, Size: route.Int64(trail.Tree.Size()), Root: trail.Tree.Root().String(),
			Offset: route.Int64(trail.Offset), StartOffset: route.Int64(trail.StartOffset), Trimmed: route.Int64(trail.Trimmed), SignedMs: route.Int64(trail.Time.UnixMilli()),
		}
		if l := trail.Previous; l != nil {
			p.Previous = &v1.AuditLink{Reason: l.Reason, Origin: l.Origin, Size: route.Int64(l.Size), Root: l.Root.String()}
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

func (s *Service) tree(ctx context.Context, in *AuditTrail) (v1.AuditTree, error) {
	_, trail, err := s.trail(ctx, in)
	out := v1.AuditTree{Checkpoint: trail.Checkpoint, Subtrees: []v1.AuditSubtree{}}
	for _, sub := range trail.Tree.Subtrees {
		out.Subtrees = append(out.Subtrees, v1.AuditSubtree{Level: int32(sub.Level), Offset: route.Int64(sub.Offset), Hash: sub.Hash.String()})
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
) (v1.AuditProof, error) {
	var found audit.Inclusion
	out, err := s.prove(ctx, &in.AuditProofRequest, func(t *audit.Tree, size int64, read audit.Read) (_ []tlog.Hash, err error) {
		if found, err = t.ProveRecord(in.Offset, size, read); err != nil {
			return nil, fmt.Errorf("offset %d: %w", in.Offset, err)
		}
		return found.Hashes, nil
	})
	out.Index, out.Leaf = new(route.Int64(found.Index)), base64.StdEncoding.EncodeToString(found.Leaf)
	return out, err
}

func (s *Service) proveConsistency(ctx context.Context, in *struct {
	AuditProofRequest
	From int64 `query:"from" required:"true" minimum:"1" doc:"The size of the earlier tree."`
},
) (v1.AuditProof, error) {
	return s.prove(ctx, &in.AuditProofRequest, func(t *audit.Tree, size int64, read audit.Read) ([]tlog.Hash, error) {
		return t.ProveConsistency(in.From, size, read)
	})
}

func (s *Service) prove(ctx context.Context, in *AuditProofRequest, f func(*audit.Tree, int64, audit.Read) ([]tlog.Hash, error)) (v1.AuditProof, error) {
	t, trail, err := s.trail(ctx, &in.AuditTrail)
	if err != nil {
		return v1.AuditProof{}, err
	}
	out := v1.AuditProof{Size: route.Int64(trail.Tree.Size()), Checkpoint: trail.Checkpoint, Hashes: []string{}}
	if in.Size != nil && *in.Size != trail.Tree.Size() {
		out.Size, out.Checkpoint = route.Int64(*in.Size), ""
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
			return route.Errorf(known.status, known.code, "%v", err)
		}
	}
	return err
}
