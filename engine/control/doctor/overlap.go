package doctor

import "cairn/engine/base/plural"

// CAOverlap describes a CA rotation in which both the old CA and the new CA are valid.
type CAOverlap struct {
	// Reissue lists the users who have client certificates, but none from the new CA.
	Reissue []string
}

// Findings returns only the findings about the overlap. A nil *CAOverlap has none.
func (o *CAOverlap) Findings() []Finding {
	d := &diagnosis{}
	d.overlap(o)
	return d.found
}

// overlap reports an unfinished CA rotation. An overlap never ends by itself, because a wrong clock
// could otherwise lock out all clients.
func (d *diagnosis) overlap(o *CAOverlap) {
	if o == nil {
		return
	}
	d.addf(Note, codeCARotating, wholeCluster, "a CA rotation is in progress, and the old CA's key is still valid: "+
		"give every client the output of `cairn cluster ca`, and then run `cairn security rotate-ca --finish`")
	if n := len(o.Reissue); n > 0 {
		d.addf(Note, codeCertificatesFromOldCA, wholeCluster,
			"%s %s no client certificate from the new CA yet (%s): run `cairn user certificate NAME`",
			plural.Count(n, "user"), plural.Choose(n, "has", "have"), abbreviate(o.Reissue))
	}
}
