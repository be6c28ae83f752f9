// Package kafkatopic has Kafka's rule for the names of topics (Topic.validate). It is pure.
package kafkatopic

// NameBytesMax is the length of the longest name.
const NameBytesMax = 249

// Valid reports whether a topic can have the name.
func Valid(name string) bool { return name != "" && name != "." && name != ".." && ValidPrefix(name) }

// ValidPrefix reports whether a name can begin with the text.
func ValidPrefix(text string) bool {
	if len(text) > NameBytesMax {
		return false
	}
	for i := range len(text) {
		switch c := text[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}
