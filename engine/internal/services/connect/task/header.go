package task

import (
	"errors"
	"net/textproto"
	"slices"
	"strings"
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
	if slices.Contains(reserved, textproto.CanonicalMIMEHeaderKey(name)) {
		return errors.New("the connector sets this header itself")
	}
	return nil
}
