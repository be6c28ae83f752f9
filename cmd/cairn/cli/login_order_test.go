package cli

import (
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
)

func TestKafkaLoginsTryOneMechanismAtATime(t *testing.T) {
	unsupported, wrong := kerr.UnsupportedSaslMechanism, kerr.SaslAuthenticationFailed
	order := []string{"SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"}
	for name, c := range map[string]struct {
		hasTLS    bool
		responses []error
		want      error
	}{
		"SHA-256":                   {true, []error{nil}, nil},
		"only SHA-512 is enabled":   {true, []error{unsupported, nil}, nil},
		"only a SHA-512 credential": {true, []error{wrong, nil}, nil},
		"only PLAIN":                {true, []error{unsupported, unsupported, nil}, nil},
		"only PLAIN, without TLS":   {false, []error{unsupported, unsupported}, unsupported},
		"wrong for SHA-256":         {true, []error{wrong, unsupported}, wrong},
		"wrong for SHA-512":         {true, []error{unsupported, wrong}, wrong},
		"closed":                    {true, []error{io.EOF}, io.EOF},
	} {
		var tried []string
		err := tryKafkaLogins(Login{"anna", "secret"}, c.hasTLS, func(opts ...kgo.Opt) error {
			client, err := kgo.NewClient(opts...)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			for _, m := range client.OptValue(kgo.SASL).([]sasl.Mechanism) {
				tried = append(tried, m.Name())
			}
			return c.responses[min(len(tried), len(c.responses))-1]
		})
		if !errors.Is(err, c.want) || !slices.Equal(tried, order[:len(c.responses)]) {
			t.Errorf("%s: tried %v, and got %v", name, tried, err)
		}
	}
}
