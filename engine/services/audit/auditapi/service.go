// Package auditapi connects the auditor to the components of a node, and serves its routes of /api/v1.
//
// Hashes can reveal short records, so a route for a topic requires the right to read that topic. The
// brokers decide that, and proofs read the records as the caller. The package has no state of its own,
// and starts no goroutine.
package auditapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"cairn/engine/base/plural"
	"cairn/engine/broker"
	"cairn/engine/control/doctor"
	"cairn/engine/servicekit/host"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services/audit/auditor"
)

// Passed: the node signs audit checkpoints. Grade: ok.
const codeAuditSigning doctor.Code = "audit-signing"

// Service is the auditor of a node, with its routes.
type Service struct {
	auditor *auditor.Auditor // nil if Kafka is disabled; routes with the access rule Kafka are then never reached
}

// Entry returns the service.
func Entry() service.Entry {
	return service.Entry{Name: "audit", Open: Open, Offers: offer.Set{service.AfterRecovery(auditor.AfterRecovery)}}
}

// Open implements service.Open.
func Open(cfg service.Config, env *service.Env) (service.Service, error) {
	if env.Broker == nil {
		return service.Service{Routes: new(Service).Routes, Backup: trails{}}, nil
	}
	replicas, _ := broker.TopicsOf(env.Broker)
	a := auditor.Open(auditor.Deps{
		NodeID: cfg.NodeID, Ensemble: env.Ensemble, Catalog: env.Broker.Catalog, Replicas: replicas, Kafka: ownerKafka(env.Host),
		Clock: env.Clock, Log: env.Observer.Log, Ready: env.Ready,
	})
	return service.Service{
		Routes:   (&Service{a}).Routes,
		Metrics:  a.WriteMetrics,
		Findings: func() []doctor.Finding { return findingsOf(a) },
		Backup:   trails{},
		Close:    a.Close,
	}, nil
}

func ownerKafka(h *host.Host) func(context.Context, func(*kgo.Client) error) error {
	return func(ctx context.Context, f func(*kgo.Client) error) error {
		// A repeated checkpoint does no harm, and each idempotent client would use up a producer ID.
		return h.AsOwner(ctx, f, kgo.ClientID("cairn-audit"), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	}
}

func findingsOf(a *auditor.Auditor) []doctor.Finding {
	list, healthy := a.Findings()
	if healthy > 0 {
		list = append(list, doctor.Finding{Grade: doctor.Fine, Code: codeAuditSigning, Text: "this node signs the audit checkpoints of " + plural.Count(healthy, "topic")})
	}
	return list
}
