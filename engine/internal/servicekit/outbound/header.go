package outbound

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"cairn/engine/internal/servicekit/settings"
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

// HTTPAuth names the settings with which a connector authenticates its HTTP requests.
type HTTPAuth struct {
	Username, Password, Token string
	// HeaderPrefix begins the settings that add further headers.
	HeaderPrefix string
}

// Validate checks that the settings fit together, and passes each header's name to checkName.
func (a HTTPAuth) Validate(c settings.Config, checkName func(string) error) (errs []error) {
	refuse := func(wrong bool, setting, message string) {
		if wrong {
			errs = append(errs, settings.Invalid(setting, "%s", message))
		}
	}
	for name := range c.Prefixed(a.HeaderPrefix) {
		if err := checkName(name); err != nil {
			refuse(true, a.HeaderPrefix+name, err.Error())
		}
		refuse(strings.EqualFold(name, "Authorization") && (c.Has(a.Username) || c.Has(a.Token)),
			a.HeaderPrefix+name, "username and token also set this header")
	}
	refuse(c.Has(a.Password) && !c.Has(a.Username), a.Username, "a password needs a user")
	refuse(strings.Contains(c.String(a.Username), ":"), a.Username,
		"Basic authentication allows no colon in the user's name")
	refuse(c.Has(a.Token) && c.Has(a.Username), a.Token, "use either a token, or username and password")
	return errs
}

// Header returns the headers that the settings add to each request.
func (a HTTPAuth) Header(c settings.Config) http.Header {
	header := http.Header{}
	for name, value := range c.Prefixed(a.HeaderPrefix) {
		header.Set(name, value)
	}
	if c.Has(a.Username) {
		(&http.Request{Header: header}).SetBasicAuth(c.String(a.Username), c.String(a.Password))
	}
	if c.Has(a.Token) {
		header.Set("Authorization", "Bearer "+strings.TrimSpace(c.String(a.Token)))
	}
	return header
}
