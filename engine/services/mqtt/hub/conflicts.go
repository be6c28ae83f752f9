package hub

import (
	"cmp"
	"slices"
	"strings"

	"cairn/engine/services/mqtt/state"
)

const (
	// A series of takeovers ends after takeoverGap, and is reported from takeoversMin on.
	takeoverGap  state.Time = 5 * 60_000
	takeoversMin            = 5
	// Takeovers from one host are a conflict for certain once rapidTakeovers of them have come at
	// intervals below rapidInterval, on average.
	rapidTakeovers            = 20
	rapidInterval  state.Time = 10_000

	conflictsMax, conflictHostsMax = 256, 4
)

// Conflict is a series of connections with one client ID, each of which has closed the previous one.
type Conflict struct {
	ClientID  string `json:"ClientID"`
	Takeovers int64  `json:"Takeovers"`
	// Hosts has the latest addresses, without ports.
	Hosts []string `json:"Hosts"`
	// Certain is false if it may be one device that reconnects without closing its connection.
	Certain bool `json:"Certain"`

	first, last state.Time
	// returns counts the takeovers by a host that another host had displaced.
	returns int
}

// conflicts has the current series of takeovers. Those with the fewest give way to new ones.
type conflicts []Conflict

func (all *conflicts) note(clientID, oldAddress, newAddress string, now state.Time) {
	*all = slices.DeleteFunc(*all, func(c Conflict) bool { return now-c.last > takeoverGap })
	i := slices.IndexFunc(*all, func(c Conflict) bool { return c.ClientID == clientID })
	if i < 0 {
		if len(*all) == conflictsMax {
			least := slices.MinFunc(*all, func(a, b Conflict) int { return cmp.Compare(a.Takeovers, b.Takeovers) })
			*all = slices.DeleteFunc(*all, func(c Conflict) bool { return c.ClientID == least.ClientID })
		}
		i, *all = len(*all), append(*all, Conflict{ClientID: clientID, Hosts: []string{HostOf(oldAddress)}, first: now})
	}
	c, host := &(*all)[i], HostOf(newAddress)
	c.Takeovers, c.last = c.Takeovers+1, now
	if !slices.Contains(c.Hosts, host) {
		c.Hosts = append(slices.Clone(c.Hosts[max(len(c.Hosts)+1-conflictHostsMax, 0):]), host) // reports share the old slice
	} else if host != HostOf(oldAddress) {
		c.returns++
	}
	rapid := c.Takeovers >= rapidTakeovers && now-c.first < rapidInterval*state.Time(c.Takeovers)
	c.Certain = c.Certain || rapid || c.returns >= 3
}

// report returns the certain conflicts first, and then those with the most takeovers.
func (all conflicts) report(now state.Time) (found []Conflict) {
	for _, certain := range []bool{true, false} {
		start := len(found)
		for _, c := range all {
			if c.Certain == certain && c.Takeovers >= takeoversMin && now-c.last <= takeoverGap {
				found = append(found, c)
			}
		}
		slices.SortStableFunc(found[start:], func(a, b Conflict) int { return cmp.Compare(b.Takeovers, a.Takeovers) })
	}
	return found
}

// HostOf removes the port from a client's address.
func HostOf(address string) string {
	if i := strings.LastIndexByte(address, ':'); i >= 0 {
		return strings.Trim(address[:i], "[]")
	}
	return address
}
