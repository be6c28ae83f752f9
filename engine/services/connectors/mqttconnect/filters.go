package mqttconnect

import (
	"hash/crc32"
	"slices"
	"strings"

	"cairn/engine/format/mqtttopic"
)

// A broker may send a message once for each subscription that it matches (MQTT 5, section 3.3.4;
// MQTT 3.1.1, section 3.3.5). The functions here choose subscriptions for which that does no harm.

// unshared returns a filter without the prefix of a shared subscription.
func unshared(filter string) string {
	if parts := strings.SplitN(filter, "/", 3); len(parts) == 3 && parts[0] == "$share" {
		return parts[2]
	}
	return strings.TrimPrefix(filter, "$queue/")
}

// matching returns how many of the filters match a topic.
func matching(filters []string, name string) (n int) {
	for _, filter := range filters {
		if mqtttopic.Match(unshared(filter), name) {
			n++
		}
	}
	return n
}

// union reports whether a topic matches both filters, and then returns a narrow filter that covers
// both.
func union(first, second string) (filter string, overlap bool) {
	if strings.HasPrefix(first, "$") != strings.HasPrefix(second, "$") {
		return "", false
	}
	a, b := strings.Split(first, "/"), strings.Split(second, "/")
	for i := range max(len(a), len(b)) {
		switch {
		case i < len(a) && a[i] == "#", i < len(b) && b[i] == "#":
			return strings.Join(append(a[:i], "#"), "/"), true
		case i == len(a), i == len(b), a[i] != b[i] && a[i] != "+" && b[i] != "+":
			return "", false
		case a[i] != b[i]:
			a[i] = "+"
		}
	}
	return strings.Join(a, "/"), true
}

// overlapping returns the filters that have a topic in common with another one.
func overlapping(filters []string) []string {
	return slices.DeleteFunc(slices.Clone(filters), func(a string) bool {
		return !slices.ContainsFunc(filters, func(b string) bool {
			_, overlap := union(unshared(a), unshared(b))
			return overlap && a != b
		})
	})
}

// planFilters returns the subscriptions for the wanted filters. It leaves out a filter that another
// covers. With merge, it replaces filters that overlap in part with their union. A refused filter
// replaces no other.
func planFilters(wanted []string, merge bool, refused map[string]bool) (plan []string) {
	for _, filter := range wanted {
		for i := 0; i < len(plan); i++ {
			both, overlap := union(plan[i], filter)
			// A wider shared subscription would take messages from the other members of its group.
			allowed := both == filter || both == plan[i] || merge && unshared(both) == both
			if plan[i] == filter || overlap && allowed && !refused[both] {
				plan, filter, i = slices.Delete(plan, i, i+1), both, -1
			}
		}
		plan = append(plan, filter)
	}
	return plan
}

// identifierOf returns a filter's subscription identifier, which is the same in every session.
func identifierOf(filter string) int {
	const identifierMax = 1<<28 - 1
	return 1 + int(crc32.ChecksumIEEE([]byte(filter))%identifierMax)
}
