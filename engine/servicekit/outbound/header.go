package outbound

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"cairn/engine/servicekit/settings"
)

// CheckHeaderValue validates a setting that becomes the value of an HTTP header.
func CheckHeaderValue(value string) error {
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }) {
		return errors.New("a header cannot contain line breaks or other control characters")
	}
	return nil
}

// CheckHeaderName validates the name of an HTTP header that a setting adds to requests.
func CheckHeaderName(name string) error {
	if strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }) {
		return errors.New("this is not a valid header name")
	}
	reserved := []string{"Connection", "Content-Encoding", "Content-Length", "Content-Type", "Host", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}
	if slices.Contains(reserved, http.CanonicalHeaderKey(name)) {
		return errors.New("the connector sets this header itself")
	}
	return nil
}

// HTTPAuth is the common prefix, often empty, of the settings that authenticate HTTP requests.
type HTTPAuth string

func (a HTTPAuth) username() string { return string(a) + "username" }
func (a HTTPAuth) password() string { return string(a) + "password" }
func (a HTTPAuth) token() string    { return string(a) + "token" }

// HeaderPrefix begins the settings that add further headers.
func (a HTTPAuth) HeaderPrefix() string { return string(a) + "header." }

// Settings returns the settings.
func (a HTTPAuth) Settings() []settings.Setting {
	return []settings.Setting{
		{Name: a.username(), Doc: "The user for Basic authentication."},
		{Name: a.password(), Secret: true, Doc: "The password for Basic authentication."},
		{Name: a.token(), Secret: true, Check: CheckHeaderValue, Doc: "A bearer token."},
		{Name: a.HeaderPrefix(), Secret: true, Check: CheckHeaderValue, Doc: "A further request header, as in " + a.HeaderPrefix() + "X-Api-Key."},
	}
}

// Validate checks that the settings fit together, including those for TLS and a proxy. It passes
// each header's name to checkName.
func (a HTTPAuth) Validate(c settings.Config, checkName func(string) error) settings.Faults {
	errs := settings.Faults{ValidateTLS(c), ValidateProxy(c)}
	for name := range c.Prefixed(a.HeaderPrefix()) {
		if err := checkName(name); err != nil {
			errs.Refuse(true, a.HeaderPrefix()+name, err.Error())
		}
		errs.Refuse(strings.EqualFold(name, "Authorization") && (c.Has(a.username()) || c.Has(a.token())),
			a.HeaderPrefix()+name, "username and token also set this header")
	}
	errs.Refuse(c.Has(a.password()) && !c.Has(a.username()), a.username(), "a password needs a user")
	errs.Refuse(strings.Contains(c.String(a.username()), ":"), a.username(),
		"Basic authentication allows no colon in the user's name")
	errs.Refuse(c.Has(a.token()) && c.Has(a.username()), a.token(), "use either a token, or username and password")
	return errs
}

// Header returns the headers that the settings add to each request.
func (a HTTPAuth) Header(c settings.Config) http.Header {
	header := http.Header{}
	for name, value := range c.Prefixed(a.HeaderPrefix()) {
		header.Set(name, value)
	}
	if c.Has(a.username()) {
		(&http.Request{Header: header}).SetBasicAuth(c.String(a.username()), c.String(a.password()))
	}
	if c.Has(a.token()) {
		header.Set("Authorization", "Bearer "+strings.TrimSpace(c.String(a.token())))
	}
	return header
}
