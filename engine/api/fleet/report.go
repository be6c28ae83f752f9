package fleet

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"cairn/engine/api"
)

// With these limits, a report without problems, notes and orders always fits into ReportBytesMax.
const (
	textBytesMax    = 400
	textBytesMin    = 25
	subjectBytesMax = 120
	versionsMax     = 4
	findingsMax     = 20
	trustsMax       = 3
	casMax          = 4
	ordersMax       = 12
	// causeBytesMax leaves room for problems in a report with three failed orders.
	causeBytesMax = 600
)

// VersionTrustPartial is the api.FleetReport.OrderVersion from which a site sets TrustPartial. A field
// that confirmed complete trust would cost every idle site 0.4 MB a month.
const VersionTrustPartial = 3

// DriftCode is that of the finding with which a site says that it no longer matches its file.
const DriftCode = "site-file-drift"

// Encode returns a report as at most ReportBytesMax of JSON. No problem may hide one with another
// code, so it omits notes, then problems with a repeated code, and then the ends of texts.
func Encode(r api.FleetReport) []byte {
	var distinct, repeated []api.FleetProblem
	for _, p := range r.Problems {
		if slices.ContainsFunc(distinct, func(other api.FleetProblem) bool { return other.Code == p.Code }) {
			repeated = append(repeated, p)
		} else {
			distinct = append(distinct, p)
		}
	}
	r.Problems = slices.Concat(distinct, repeated)
	r = bounded(r)
	isOther := func(code string) bool { return code != DriftCode }
	for textBytes := textBytesMax; ; {
		data, _ := json.Marshal(r) // the type has no value that JSON lacks
		switch {
		case len(data) <= ReportBytesMax:
			return data
		case slices.ContainsFunc(r.Notes, isOther):
			r.Notes = slices.DeleteFunc(r.Notes, isOther)
		case len(r.Problems) <= len(distinct) && textBytes > textBytesMin:
			textBytes /= 2
			for i, p := range r.Problems {
				r.Problems[i].Text = line(p.Text, textBytes)
			}
		case len(r.Problems) > 0:
			r.Problems = r.Problems[:len(r.Problems)-1]
		case len(r.Orders) > 0:
			r.Orders = r.Orders[:len(r.Orders)-1]
		default:
			r.Notes = nil
		}
	}
}

// Decode parses an untrusted report. It ignores unknown fields, which later releases may add. Each
// text of the result is one short line without control characters. The error quotes no text.
func Decode(data []byte) (*api.FleetReport, error) {
	if len(data) > ReportBytesMax {
		return nil, fmt.Errorf("it has %d bytes, and the limit is %d", len(data), ReportBytesMax)
	}
	var r api.FleetReport
	if json.Unmarshal(data, &r) != nil {
		return nil, errors.New("it is not a JSON object with the fields of a report")
	}
	if interval := IntervalOf(&r); interval < IntervalMin || interval > IntervalMax {
		return nil, fmt.Errorf("its interval is %v, and must be between %v and %v", interval, IntervalMin, IntervalMax)
	}
	return new(bounded(r)), nil
}

// IntervalOf returns the interval that a report announces, or the default for nil.
func IntervalOf(r *api.FleetReport) time.Duration {
	if r == nil {
		return IntervalDefault
	}
	return time.Duration(r.IntervalSeconds) * time.Second
}

// bounded returns a copy whose values are within their limits.
func bounded(r api.FleetReport) api.FleetReport {
	short := func(text string) string { return line(text, nameBytesMax) }
	r.ClusterID, r.Sender, r.Versions = short(r.ClusterID), short(r.Sender), mapFirst(r.Versions, versionsMax, short)
	r.Nodes, r.NodesOnline, r.DiskUsedPercent = max(r.Nodes, 0), max(r.NodesOnline, 0), min(max(r.DiskUsedPercent, 0), 100)
	r.BacklogRecords, r.BacklogBytes = max(r.BacklogRecords, 0), max(r.BacklogBytes, 0)
	if r.BackupAgeSeconds != nil {
		r.BackupAgeSeconds = new(min(max(*r.BackupAgeSeconds, 0), 1<<32)) // it must fit a time.Duration
	}
	r.SilenceSeconds = min(max(r.SilenceSeconds, 0), int32(SilenceMax/time.Second))
	r.ProblemCount = max(r.ProblemCount, int32(len(r.Problems)))
	r.Problems = mapFirst(r.Problems, findingsMax, func(p api.FleetProblem) api.FleetProblem {
		return api.FleetProblem{Code: code(p.Code), Subject: line(p.Subject, subjectBytesMax), Text: line(p.Text, textBytesMax)}
	})
	r.Notes = mapFirst(r.Notes, findingsMax, code)
	r.Orders = mapFirst(r.Orders, ordersMax, func(o api.FleetOrder) api.FleetOrder {
		return api.FleetOrder{Kind: code(o.Kind), Serial: o.Serial, ID: short(o.ID), State: code(o.State), Cause: line(o.Cause, causeBytesMax)}
	})
	trust := mapFirst(r.Trust, trustsMax, func(t api.FleetTrust) api.FleetTrust {
		last := t.CAs[max(len(t.CAs)-casMax, 0):] // a new CA is usually appended
		return api.FleetTrust{CAs: mapFirst(last, casMax, caName), ClientCA: caName(t.ClientCA)}
	})
	r.TrustPartial = r.TrustPartial || !slices.EqualFunc(trust, r.Trust, SameTrust)
	r.Trust = trust
	return r
}

// SameTrust reports whether two connections depend on the same CAs.
func SameTrust(a, b api.FleetTrust) bool {
	return slices.Equal(a.CAs, b.CAs) && a.ClientCA == b.ClientCA
}

// caName returns "" for a name that no cluster's CA has. JSON escapes no character of the others.
func caName(text string) string {
	if !isName(strings.ReplaceAll(text, " ", "-")) {
		return ""
	}
	return text
}

func mapFirst[T any](list []T, countMax int, f func(T) T) (mapped []T) {
	for _, item := range list[:min(len(list), countMax)] {
		mapped = append(mapped, f(item))
	}
	return mapped
}

// code returns a finding's code in a form that the centre can put into its own messages. With a dot,
// a chat service might show it as a link.
func code(text string) string {
	if !isName(text) || strings.Contains(text, ".") {
		return "invalid-code"
	}
	return text
}

// line shortens a text, and replaces the characters that could affect the text around it.
func line(text string, bytesMax int) string {
	const ellipsis = "…"
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			return unicode.ReplacementChar
		}
		return r
	}, text)
	if len(text) > bytesMax {
		return strings.ToValidUTF8(text[:bytesMax-len(ellipsis)], "") + ellipsis
	}
	return text
}
