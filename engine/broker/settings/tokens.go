package settings

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"cairn/engine/access/bearer"
)

// oauthSettings are the settings that apply when clients authenticate with OAuth access tokens.
var oauthSettings = []string{
	"sasl.oauthbearer.clock.skew.seconds", "sasl.oauthbearer.expected.audience", "sasl.oauthbearer.expected.issuer",
	"sasl.oauthbearer.jwks.endpoint.refresh.ms", "sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.sub.claim.name",
}

// Tokens is a listener's configuration for validating OAuth access tokens.
type Tokens struct {
	Keys    string // URL of the issuer's JWKS: file, http or https
	Refresh time.Duration
	Rules   bearer.Rules
}

// TokensOf parses a listener's OAUTHBEARER settings.
func (l Listener) TokensOf(all map[string]string) (t Tokens, err error) {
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
	t.Refresh = max(time.Duration(number("sasl.oauthbearer.jwks.endpoint.refresh.ms"))*time.Millisecond, time.Second)
	t.Rules = bearer.Rules{
		Skew:   time.Duration(number("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
		Issuer: strings.TrimSpace(values["sasl.oauthbearer.expected.issuer"]), Subject: strings.TrimSpace(values["sasl.oauthbearer.sub.claim.name"]),
	}
	for _, a := range split(values["sasl.oauthbearer.expected.audience"]) {
		t.Rules.Audiences = append(t.Rules.Audiences, strings.TrimSpace(a))
	}
	return t, nil
}
