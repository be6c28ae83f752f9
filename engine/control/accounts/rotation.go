package accounts

import (
	"errors"
	"fmt"
	"strconv"

	"cairn/engine/auth"
	"cairn/engine/auth/authority"
	"cairn/engine/base/plural"
)

// This file has the rules of a CA rotation. They do no I/O; rotate.go applies them.

// The values of RotationRequest.Step.
const (
	StepReplace = "replace" // replace the CA at once
	StepBegin   = "begin"   // create the next CA, and accept both CAs
	StepFinish  = "finish"  // end the overlap, and keep the next CA
	StepCancel  = "cancel"  // end the overlap, and keep the current CA
)

// RotationRequest is a request for one step of a CA rotation.
type RotationRequest struct {
	Step string `json:"step"`
	// Force creates a CA although a node is offline, finishes an overlap although some users have
	// no certificate from the next CA, and takes a step although it may cut off sites of the fleet.
	Force bool `json:"force,omitempty"`
}

// Rotation describes the state of the CA after a step.
type Rotation struct {
	// Changed is false if the step had already been taken.
	Changed bool `json:"changed"`
	// Current is the SHA-256 fingerprint of the CA that signs the nodes' certificates. Next is that
	// of the next CA during an overlap. Retired is that of the CA that the step made invalid.
	Current string `json:"current"`
	Next    string `json:"next,omitempty"`
	Retired string `json:"retired,omitempty"`
	// Authority holds the CA certificates that clients must trust, in PEM format.
	Authority string `json:"authority"`
	// Reissue lists the users who need a new client certificate.
	Reissue []string `json:"reissue,omitempty"`
	// Offline lists the nodes that will apply the step only when they reconnect.
	Offline []uint64 `json:"offline,omitempty"`
	// Sites lists the sites of the fleet that are not known to work with the CA that remains.
	Sites []string `json:"sites,omitempty"`
}

// rotationFacts is the state of the cluster from which a step is planned.
type rotationFacts struct {
	ca      *authority.Authority
	users   []auth.User
	offline []uint64
	sites   []Site
	// silent is Members.Silent.
	silent error
}

var (
	errOverlapInProgress = errors.New("an overlap of two CAs is in progress: use --finish to switch to the new CA; " +
		"if the new CA's key may have been stolen too, use --cancel and then replace the CA")
	errNoOverlap = errors.New("no overlap is in progress, and the CA has never been replaced: start an overlap with --overlap")
)

// planRotation returns the CA after a step, and the response that describes it. Repeating any step
// but StepReplace changes nothing.
func planRotation(q RotationRequest, f rotationFacts) (*authority.Authority, Rotation, error) {
	after, err := caAfter(q, f)
	var sites []string
	// Force overrides all objections at once, so a refusal must name them all.
	if forced, impossible := caAfter(RotationRequest{Step: q.Step, Force: true}, f); impossible == nil {
		var refusal error
		sites, refusal = checkSites(q, f, forced)
		err = errors.Join(err, refusal)
	}
	if err != nil {
		return nil, Rotation{}, err
	}
	r := Rotation{Sites: sites, Changed: !sameCAs(after, f.ca), Current: after.Fingerprint(), Authority: string(after.Certificate()), Offline: f.offline}
	switch next := f.ca.Next(); {
	case after.Next() != nil:
		r.Next, r.Reissue = after.Next().Fingerprint(), notReissued(f.users, after.Next())
	case !r.Changed:
	case q.Step == StepCancel:
		r.Retired = next.Fingerprint()
		r.Reissue = namesOf(f.users, func(u auth.User) bool { return u.Issuer() == r.Retired })
	default:
		r.Retired, r.Reissue = f.ca.Fingerprint(), notReissued(f.users, after)
	}
	return after, r, nil
}

// caAfter returns the CA after a step, or the reason why the step is refused.
func caAfter(q RotationRequest, f rotationFacts) (*authority.Authority, error) {
	next := f.ca.Next()
	switch q.Step {
	case StepReplace:
		if next != nil {
			return nil, errOverlapInProgress
		}
		return newCA(q, f)
	case StepBegin:
		if next != nil {
			return f.ca, nil
		}
		created, err := newCA(q, f)
		return f.ca.WithNext(created), err
	case StepFinish:
		return finishedCA(q, f)
	case StepCancel:
		return f.ca.WithNext(nil), nil
	}
	return nil, fmt.Errorf("invalid step %q: want %s, %s, %s or %s", q.Step, StepReplace, StepBegin, StepFinish, StepCancel)
}

// newCA creates the successor of the current CA, unless the nodes are not ready for it. Every member
// receives the new private key, including a stolen member that has not been evicted.
func newCA(q RotationRequest, f rotationFacts) (*authority.Authority, error) {
	if n := len(f.offline); n > 0 && !q.Force {
		ids := make([]string, n)
		for i, id := range f.offline {
			ids[i] = strconv.FormatUint(id, 10)
		}
		return nil, fmt.Errorf("%s %s %s offline, and would receive the new CA's private key on reconnecting: "+
			"if a node was stolen, first run `cairn cluster evict ID`; otherwise start the node, or use --force",
			plural.Choose(n, "node", "nodes"), plural.List(ids), plural.Choose(n, "is", "are"))
	}
	if f.silent != nil {
		return nil, fmt.Errorf("cannot rotate the CA: %w", f.silent)
	}
	return f.ca.Successor()
}

func finishedCA(q RotationRequest, f rotationFacts) (*authority.Authority, error) {
	next := f.ca.Next()
	switch {
	case next == nil && f.ca.IsSuccessor():
		return f.ca, nil
	case next == nil:
		return nil, errNoOverlap
	}
	if names := notReissued(f.users, next); len(names) > 0 && !q.Force {
		return nil, fmt.Errorf("%s would lose access by client certificate (%s): issue new certificates with `cairn user certificate NAME`, or use --force",
			plural.Count(len(names), "user"), plural.List(names))
	}
	return next, nil
}

// notReissued returns the users who have client certificates, but none from the given CA.
func notReissued(users []auth.User, ca *authority.Authority) []string {
	return namesOf(users, func(u auth.User) bool { return u.Certificate() != "" && u.Issuer() != ca.Fingerprint() })
}

func namesOf(users []auth.User, match func(auth.User) bool) (names []string) {
	for _, u := range users {
		if match(u) {
			names = append(names, u.Name)
		}
	}
	return names
}

// sameCAs reports whether a and b have the same current CA and the same next CA.
func sameCAs(a, b *authority.Authority) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Fingerprint() == b.Fingerprint() && sameCAs(a.Next(), b.Next())
}
