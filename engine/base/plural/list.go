package plural

import (
	"fmt"
	"strings"
)

// listMax is the number of names that List shows.
const listMax = 10

// List joins names with commas. It shortens a long list, as in "a, b, c and 7 more".
func List(names []string) string {
	if len(names) <= listMax {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:listMax], ", "), len(names)-listMax)
}
