package settings

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"cairn/engine/auth/bearer"
)

// oauthSettings are the settings that apply when clients authenticate with OAuth access tokens.
var oauthSettings = []string{
	"sasl.oauthbearer.clock.skew.seconds", "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected.issuer",
	"sasl.oauthbearer.jwks.endpoint.refresh.ms", "sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.sub.claim.name",
	"sasl.oauthbearer.allow.unverified.audience", "sasl.oauthbearer.allow.unverified.issuer",
	"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
	"cairn.oauthbearer.truststore.certificates", "cairn.oauthbearer.truststore.location", "cairn.oauthbearer.truststore.password",
}

// backoffMin is the shortest delay between two attempts to load a JWKS.
const backoffMin = 10 * time.Millisecond

// enablesOAuth reports whether the broker-wide or a per-listener setting enables OAUTHBEARER.
func enablesOAuth(values map[string]string) bool {
	for name, value := range values {
		if strings.HasSuffix(name, "sasl.enabled.mechanisms") && strings.Contains(strings.ToUpper(value), "OAUTHBEARER") {
			return true
		}
	}
	return false
}

// TokensOf parses a listener's OAUTHBEARER settings.
func (l Listener) TokensOf(all map[string]string) (t bearer.Config, err error) {
	values := l.For(all)
	const where = "sasl.oauthbearer.jwks.endpoint.url"
	t.Keys = strings.TrimSpace(values[where])
	u, err := url.Parse(t.Keys)
	if err != nil || u.Scheme != "file" && (u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
		return t, invalid(where, t.Keys, "OAUTHBEARER requires the URL of the token issuer's JWKS: file:///path or https://host/path")
	}
	number := func(name string) int64 {
		text := values[name]
		if text == "" {
			text = brokerDefinitions[name].Default
		}
		n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // validated by CheckStatic
		return n
	}
	enabled := func(name string) bool { return strings.EqualFold(strings.TrimSpace(values[name]), "true") }
	t.Refresh = max(milliseconds(number("sasl.oauthbearer.jwks.endpoint.refresh.ms")), time.Second)
	t.BackoffMax = min(max(milliseconds(number("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")), backoffMin), 24*time.Hour)
	t.Backoff = min(max(milliseconds(number("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms")), backoffMin), t.BackoffMax)
	t.AnyIssuer = enabled("sasl.oauthbearer.allow.unverified.issuer")
	t.TrustPath, t.TrustPassword = strings.TrimSpace(values["cairn.oauthbearer.truststore.location"]), values["cairn.oauthbearer.truststore.password"]
	t.TrustPEM = values["cairn.oauthbearer.truststore.certificates"]
	t.Rules = bearer.Rules{
		StrictAudience: !enabled("sasl.oauthbearer.allow.unverified.audience"),
		Skew:           time.Duration(number("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
		Issuer:         strings.TrimSpace(values["sasl.oauthbearer.expected.issuer"]), Subject: strings.TrimSpace(values["sasl.oauthbearer.sub.claim.name"]),
	}
	for _, a := range split(values["sasl.oauthbearer.expected.audience"]) {
		t.Rules.Audiences = append(t.Rules.Audiences, strings.TrimSpace(a))
	}
	return t, nil
}
