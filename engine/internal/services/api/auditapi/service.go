// Package auditapi connects the auditor to the components of a node, and serves its routes of /api/v1.
//
// Hashes can reveal short records, so a route for a topic requires the right to read that topic. The
// brokers decide that, and proofs read the records as the caller. The package has no state of its own,
// and starts no goroutine.
package auditapi

import (
	"context"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/broker"
	"cairn/engine/doctor"
	"cairn/engine/internal/auth/policy"
	"cairn/engine/internal/plural"
	"cairn/engine/internal/services/api/nodeapi"
	"cairn/engine/internal/services/auditor"
	"cairn/engine/internal/services/host"
)

// Passed: the node signs audit checkpoints.
const codeAuditSigning doctor.Code = "audit-signing"

// Service is the auditor of a node, with its routes.
type Service struct {
	auditor *auditor.Auditor // nil if Kafka is disabled; routes with the access rule Kafka are then never reached
}

// Open opens the auditor, and adds it to the node's metrics and to `cairn doctor`. The channel is closed
// when the node has started.
func Open(n *nodeapi.Node, h *host.Host, log *slog.Logger, ready <-chan struct{}) *Service {
	if n.Broker == nil {
		return &Service{}
	}
	replicas, _ := broker.TopicsOf(n.Broker)
	a := auditor.Open(auditor.Deps{
		NodeID: n.ID, Ensemble: n.Ensemble, Catalog: n.Broker.Catalog, Replicas: replicas, Kafka: ownerKafka(h),
		MayStoreSecrets: n.Cluster.MayStoreSecrets, Clock: n.Clock, Log: log, Ready: ready,
	})
	n.Health.Add(a.WriteMetrics, func() func(*doctor.Facts) {
		findings := findingsOf(a)
		return func(f *doctor.Facts) { f.Connectors = append(f.Connectors, findings...) }
	})
	return &Service{a}
}

// Close stops the auditor.
func (s *Service) Close() {
	if s.auditor != nil {
		s.auditor.Close()
	}
}

func ownerKafka(h *host.Host) func(context.Context, func(*kgo.Client) error) error {
	return func(ctx context.Context, f func(*kgo.Client) error) error {
		lease, err := h.Begin(ctx, host.Request{Principal: policy.Principal{Owner: true}, Protocol: host.Kafka})
		if err != nil {
			return err
		}
		defer lease.End()
		// A repeated checkpoint does no harm, and each idempotent client would use up a producer ID.
		client, err := lease.Kafka(kgo.ClientID("cairn-audit"), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
		if err != nil {
			return err
		}
		return f(client)
	}
}

func findingsOf(a *auditor.Auditor) (list []doctor.Finding) {
	found, healthy := a.Findings()
	for _, f := range found {
		grade := doctor.Note
		if f.Bad {
			grade = doctor.Bad
		}
		list = append(list, doctor.Finding{Grade: grade, Code: doctor.Code(f.Code), Subject: f.Subject, Text: f.Text})
	}
	if healthy > 0 {
		list = append(list, doctor.Finding{Grade: doctor.Fine, Code: codeAuditSigning, Text: "this node signs the audit checkpoints of " + plural.Count(healthy, "topic")})
	}
	return list
}
