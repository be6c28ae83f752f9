package zoocfg

import (
	"math"
	"strconv"
	"strings"

	"cairn/engine/format/properties"
)

// Properties holds Java properties by name, from a file or from JVM flags.
type Properties map[string]string

func parseProperties(file []byte) (Properties, error) { return properties.Parse(file) }

// jvmFlags adds the -D flags in a flag string to p, and ignores other JVM flags such as -Xmx. It
// splits only at whitespace and does not interpret quotes, like the unquoted variable in
// zkServer.sh.
func (p Properties) jvmFlags(flags string) {
	for _, f := range strings.Fields(flags) {
		if pair, ok := strings.CutPrefix(f, "-D"); ok && pair != "" {
			key, value, _ := strings.Cut(pair, "=")
			p[key] = value
		}
	}
}

// Bool parses a property like Java's Boolean.parseBoolean: only "true", in any case, is true. It
// returns fallback if the key is absent.
func (p Properties) Bool(key string, fallback bool) bool {
	v, ok := p[key]
	if !ok {
		return fallback
	}
	return strings.EqualFold(v, "true")
}

// Int parses a property like Java's Integer.getInteger: decimal, hexadecimal with 0x or #, or
// octal. It returns fallback if the key is absent or its value is not a number.
func (p Properties) Int(key string, fallback int) int {
	v, ok := p[key]
	if !ok {
		return fallback
	}
	if hex, ok := strings.CutPrefix(v, "#"); ok {
		v = "0x" + hex
	}
	if strings.ContainsAny(v, "_oObB") && !strings.HasPrefix(strings.ToLower(strings.TrimLeft(v, "+-")), "0x") {
		return fallback
	}
	n, err := strconv.ParseInt(v, 0, 32)
	if err != nil {
		return fallback
	}
	return int(n)
}

// Float parses a property like Java's Double.parseDouble. It returns fallback unless the value is a
// finite number.
func (p Properties) Float(key string, fallback float64) float64 {
	f, err := strconv.ParseFloat(strings.TrimSpace(p[key]), 64)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return fallback
	}
	return f
}

// String returns a property, or fallback if the key is absent.
func (p Properties) String(key, fallback string) string {
	if v, ok := p[key]; ok {
		return v
	}
	return fallback
}
