package authority

import (
	"fmt"
	"regexp"
	"strings"
)

// Mapping maps a certificate's subject to a principal name (ssl.principal.mapping.rules).
type Mapping struct{ rules []mappingRule }

type mappingRule struct {
	pattern     *regexp.Regexp // nil for DEFAULT, which yields the subject unchanged
	replacement string
	letters     string // case conversion: L (lower), U (upper) or empty
}

// mappingSyntax matches one rule and its separator (SslPrincipalMapper.RULE_SPLITTER).
var mappingSyntax = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))?\s*(?:,\s*|$)`)

// ParseMapping parses Kafka's comma-separated rules, each RULE:pattern/replacement/[LU] or DEFAULT.
// Patterns use Go's regexp syntax, which has no lookaround and no backreferences.
func ParseMapping(text string) (m Mapping, err error) {
	for rest := strings.TrimSpace(text); rest != ""; {
		f := mappingSyntax.FindStringSubmatch(rest)
		if f == nil {
			return m, fmt.Errorf("invalid rule %q: want DEFAULT or RULE:pattern/replacement/, optionally followed by L or U", rest)
		}
		rest = rest[len(f[0]):]
		switch {
		case f[1] != "":
			m.rules = append(m.rules, mappingRule{})
		case strings.Contains(f[0], "RULE:"):
			pattern, err := regexp.Compile("^(?:" + f[2] + ")$")
			if err != nil {
				return m, fmt.Errorf("pattern %q: %w", f[2], err)
			}
			m.rules = append(m.rules, mappingRule{pattern, f[3], f[4]})
		}
	}
	if len(m.rules) == 0 {
		m.rules = []mappingRule{{}}
	}
	return m, nil
}

// Name returns the principal name for a subject. It returns false if no rule matches, in which case
// the client must be rejected.
func (m Mapping) Name(subject string) (string, bool) {
	for _, r := range m.rules {
		if r.pattern == nil {
			return subject, true
		}
		groups := r.pattern.FindStringSubmatch(subject)
		if groups == nil {
			continue
		}
		name := expand(r.replacement, groups)
		switch r.letters {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, true
	}
	return "", false
}

// expand substitutes groups into a replacement as Java's Matcher does. $12 means group 12, or group
// 1 followed by "2" if there are fewer than 12 groups. A reference to a missing group stays as
// literal text, and a backslash escapes the next character.
func expand(replacement string, groups []string) string {
	var b strings.Builder
	for i := 0; i < len(replacement); i++ {
		c := replacement[i]
		if c == '\\' && i+1 < len(replacement) {
			i++
			b.WriteByte(replacement[i])
			continue
		}
		n, end := -1, i+1
		for ; c == '$' && end < len(replacement) && '0' <= replacement[end] && replacement[end] <= '9'; end++ {
			next := max(n, 0)*10 + int(replacement[end]-'0')
			if next >= len(groups) {
				break
			}
			n = next
		}
		if n < 0 {
			b.WriteByte(c)
			continue
		}
		b.WriteString(groups[n])
		i = end - 1
	}
	return b.String()
}
