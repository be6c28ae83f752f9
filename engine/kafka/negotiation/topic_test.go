package negotiation

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestNegotiationKeepsTheBestSettings(t *testing.T) {
	factors := []int16{-1, 3, 1}
	for _, forFactor := range []error{kerr.PolicyViolation, kerr.InvalidReplicationFactor, kerr.InvalidRequest} {
		for _, forSetting := range []error{kerr.PolicyViolation, kerr.InvalidConfig, kerr.InvalidRequest} {
			for i := range 18 {
				best, factor, settingsFirst := i%3, factors[i/3%3], i >= 9
				a, err := Topic(3, factors, func(a Agreement) error {
					switch {
					case a.Choice < best && (settingsFirst || a.Replicas == factor):
						return forSetting
					case a.Replicas != factor:
						return forFactor
					}
					return nil
				})
				if err != nil || a.Choice != best || a.Replicas != factor || (a.Refusal != nil) != (best > 0) {
					t.Errorf("%v, %v, case %d: %+v, %v", forFactor, forSetting, i, a, err)
				}
			}
		}
	}
}

func TestAnOutageCostsNoSetting(t *testing.T) {
	for _, outage := range []error{io.EOF, kerr.NotController, kerr.InvalidReplicationFactor} {
		_, err := Topic(2, []int16{-1, 3}, func(a Agreement) error {
			if a.Choice == 0 {
				return outage
			}
			return nil
		})
		if !errors.Is(err, outage) {
			t.Errorf("%v: the result is %v", outage, err)
		}
	}
}
