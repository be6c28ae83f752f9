// Package negotiation finds the settings and the replication factor with which another Kafka cluster
// creates a topic. Hosted services refuse some of each. It does no I/O, and starts no goroutine.
package negotiation

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// UsualReplicas is the replication factor for a cluster that refuses its own default.
const UsualReplicas = 3

// Agreement is the form in which a cluster has accepted a topic. It is zero if the topic existed.
type Agreement struct {
	// Choice is the index of the settings. Refusal is the response to the choice before it.
	Choice  int
	Refusal error
	// Replicas is -1 for the cluster's default.
	Replicas int16
}

// Topic calls try for each choice of settings, best first, until the cluster accepts one. It tries
// every factor before it gives up a setting, because POLICY_VIOLATION does not say which of the two
// is the cause.
func Topic(choices int, factors []int16, try func(Agreement) error) (_ Agreement, err error) {
	var a Agreement
	for a.Choice = range choices {
		var refusal error
		for _, a.Replicas = range factors {
			switch err = try(a); {
			case err == nil:
				return a, nil
			case errors.Is(err, kerr.PolicyViolation), errors.Is(err, kerr.InvalidConfig), errors.Is(err, kerr.InvalidRequest):
				refusal = err
			case !errors.Is(err, kerr.InvalidReplicationFactor):
				return Agreement{}, err
			}
		}
		if refusal == nil {
			break
		}
		a.Refusal, err = refusal, refusal
	}
	return Agreement{}, err
}
