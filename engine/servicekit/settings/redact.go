package settings

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// secretBytesMin is the length below which a secret is not searched for in text. Masking every "a"
// would make a message unreadable, and reveal the secret too.
const secretBytesMin = 4

// Redact replaces the configuration's secrets in a text with Mask.
func (c Config) Redact(text string) string { return Redact(c.settings, c.values, text) }

// Redact replaces the values of the secret settings in a text with Mask. It also finds a secret that
// is quoted as Go, JSON or a URL would quote it.
func Redact(settings []Setting, values map[string]string, text string) string {
	var forms []string
	for key, value := range values {
		if s := Find(settings, key); s != nil && s.Secret && len(strings.TrimSpace(value)) >= secretBytesMin {
			quoted := strconv.Quote(value)
			forms = append(forms, value, strings.TrimSpace(value), quoted[1:len(quoted)-1], url.QueryEscape(value), url.PathEscape(value))
		}
	}
	if forms == nil {
		return text
	}
	slices.SortFunc(forms, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // one may contain another
	var pairs []string
	for _, form := range forms {
		pairs = append(pairs, form, Mask)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
