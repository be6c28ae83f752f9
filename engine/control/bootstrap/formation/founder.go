package formation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A machine with topics or znodes cannot become a member of a set of empty machines, and cannot
// join a cluster, because both would delete its data. It can be a founder: the only initial member
// of a cluster that the other machines then join.
//
//  1. A machine with data proposes if all other expected machines are present and free, no other
//     machine has data, and it has never had another member. Its set has itself as the only
//     machine, and the others as followers. Empty machines bootstrap nothing while they see a
//     machine with data that has the same expected number or list.
//  2. A follower promises the set, but never commits to it. So it is bound to the founder, and is
//     free again only once the founder has refused the set.
//  3. The founder commits when all followers have promised, and restarts as a cluster.
//
// A founder and its followers are at least the expected number of machines, so they have a machine
// in common with any other set, and the argument in bootstrap.go holds.
//
// Release b0ad1b00 knows none of this. It never proposes a machine with data, which reports no
// expected number and no entry. It is never made a follower (Status.Follows). After a rollback, it
// reads a follower's promise as a refusal, which binds it in the same way.

// clusterMemory is how long a machine with data remembers a cluster that has stopped responding.
const clusterMemory = time.Minute

// Holding says what a machine would lose by joining a cluster.
type Holding uint8

// The kinds of Holding.
const (
	HoldsNothing Holding = iota
	// HoldsOwnData means topics or znodes that this machine has never shared with another member.
	HoldsOwnData
	// HoldsClusterData means that the machine is a former member. Other members may have more
	// recent data, so it never becomes a founder.
	HoldsClusterData
)

// Hold tells the protocol what data this machine has. Call it before Step.
func (f *Bootstrap) Hold(h Holding) { f.holding = h }

// stepWithData is Step for a machine with data.
func (f *Bootstrap) stepWithData(now time.Duration, id string) Outcome {
	mayFound := f.holding == HoldsOwnData && len(f.knownMembers(now)) == 0 && len(f.withData(now)) == 0
	s := f.kept.Promised
	if s == nil {
		f.proposeAsFounder(now, id, mayFound)
		return Outcome{}
	}
	// A promise from before the machine had data is not one that it can keep.
	own := s.isOnly(f.own.Key)
	if !f.kept.Begun && !(own && mayFound) {
		f.kept.Refused = true
	}
	f.evaluate(now, s)
	if own && f.kept.Begun && f.holding == HoldsOwnData {
		return Outcome{Founded: s}
	}
	return Outcome{}
}

func (f *Bootstrap) proposeAsFounder(now time.Duration, id string, mayFound bool) {
	followers, enough := f.followers(now)
	if f.gathered(now, enough && mayFound) && f.hasAddress() {
		f.promise(now, &Set{ID: id, Round: f.nextRound(), Machines: []Machine{f.own}, Followers: followers})
	}
}

// followers returns the keys of the free machines that can follow this one, and whether they are
// all the machines that it expects.
func (f *Bootstrap) followers(now time.Duration) (keys []string, enough bool) {
	if f.entry.Size > 0 {
		machines := f.listedMachines(now)
		for _, m := range machines {
			if f.seen[m.Key].Follows {
				keys = append(keys, m.Key)
			}
		}
		return keys, len(keys)+1 == len(machines)
	}
	for _, h := range f.fresh(now) {
		if h.free() && h.Expect == f.expect && h.Follows {
			keys = append(keys, h.Key)
		}
	}
	return keys, f.expect > 0 && len(keys)+1 >= f.expect
}

// pollFollowers reports whether all followers of s have promised it, and whether one of them is
// bound elsewhere or will never promise it.
func (f *Bootstrap) pollFollowers(s *Set) (all, refused bool) {
	all = true
	for _, key := range s.Followers {
		k := f.seen[key].Kept
		if !k.Promised.is(s) {
			all, refused = false, refused || k.Promised != nil || k.refuses(s)
		}
	}
	return all, refused
}

// shape is equal on the machines whose settings describe the same new cluster.
func (f *Bootstrap) shape() string { return cmp.Or(f.entry.List, strconv.Itoa(f.expect)) }

// awaitsFounder reports whether one of the machines that this machine expects has data.
func (f *Bootstrap) awaitsFounder(now time.Duration) bool {
	return slices.ContainsFunc(f.fresh(now), func(h peerStatus) bool { return h.Data && h.Shape == f.shape() })
}

// withData returns the addresses of the other machines that have data.
func (f *Bootstrap) withData(now time.Duration) []string {
	return addressesOf(f.fresh(now), func(h peerStatus) bool { return h.Data })
}

// knownMembers returns the addresses of machines that belong to a cluster with the same secret.
func (f *Bootstrap) knownMembers(now time.Duration) []string {
	return addressesOf(f.heardWithin(now, clusterMemory), func(h peerStatus) bool { return h.Member })
}

func addressesOf(machines []peerStatus, is func(peerStatus) bool) (addresses []string) {
	for _, h := range machines {
		if is(h) {
			addresses = append(addresses, h.address)
		}
	}
	return addresses
}

const removeData = "export what you need, and then stop the node and empty its data directory"

// waitsWithData is Waits for a machine with data. It returns "" if only machines are missing.
func (f *Bootstrap) waitsWithData(now time.Duration) string {
	older := addressesOf(f.fresh(now), func(h peerStatus) bool { return !h.Follows && !h.Data })
	_, enough := f.followers(now)
	switch members, others := f.knownMembers(now), f.withData(now); {
	case f.holding == HoldsClusterData:
		return "an admin, because it was a member of a cluster, and so founds no other: restore its setting join or its file cluster.json, " +
			"and run `cairn cluster recover` if the other nodes are gone for good; or, to add it as a new node, " + removeData
	case len(members) > 0:
		return fmt.Sprintf("its data to be removed: a cluster with the same join secret runs at %s, and joining it would delete this node's topics and znodes; %s",
			members[0], removeData)
	case len(others) > 0:
		return waitsForOneFounder(slices.Concat([]string{"this machine"}, others))
	case f.expect == 0 && f.entry.Size == 0:
		return "an admin: it has topics or znodes, so it cannot join a cluster; to found one, set expect or run `cairn cluster invite`"
	case len(older) > 0 && !enough && f.kept.Promised == nil:
		return fmt.Sprintf("the upgrade of %s, whose release cannot agree on a founder with data; or run `cairn cluster invite` on this machine", strings.Join(older, " and "))
	}
	return ""
}

// waitsForFounder is Waits for an empty machine that sees machines with data at the given
// addresses.
func waitsForFounder(addresses []string) string {
	if len(addresses) > 1 {
		return waitsForOneFounder(addresses)
	}
	return fmt.Sprintf("%s to found the cluster, because that machine has topics or znodes; if this lasts, run `cairn doctor` there", addresses[0])
}

func waitsForOneFounder(machines []string) string {
	return fmt.Sprintf("all machines but one to be empty: %s have topics or znodes; on all but one of them, %s", strings.Join(machines, " and "), removeData)
}
