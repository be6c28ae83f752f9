//go:build site

package site

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

// notificationTimeMax is the promised time from a finding to its message.
const notificationTimeMax = 2 * time.Minute

var notify = flag.Bool("site.notify", false, "let each fault that needs a person last until its notification arrives")

// addOwner adds a notification target for each grade, with the default timing.
func (s *site) addOwner() {
	if !*notify {
		return
	}
	s.inboxes = map[string]*harness.Inbox{"bad": harness.NewInbox(s.t), "note": harness.NewInbox(s.t)}
	for grade, in := range s.inboxes {
		s.CLI("notify", "add", grade, "--url", in.URL, "--grade", grade, "--ignore", strings.Join(harmless, ","))
	}
}

// awaitNotification waits until a running node shows a finding, and then until the owner knows it.
// Meanwhile it calls sustain, for a fault that would otherwise end by itself.
func (s *site) awaitNotification(subject, code string, sustain ...func()) {
	s.t.Helper()
	if !*notify {
		return
	}
	renew := func() {
		for _, f := range sustain {
			f()
		}
	}
	var grade string
	harness.Until(s.t, "the finding "+code, func() bool {
		renew()
		return slices.ContainsFunc(s.Nodes, func(n *harness.Node) bool {
			var r report
			return n.Running() && n.API("GET", "/doctor", nil, &r) == nil && slices.ContainsFunc(r.Findings, func(f ledger.Finding) bool {
				grade = f.Grade
				return f.Code == code && strings.HasPrefix(f.Subject, subject)
			})
		})
	})
	shown := time.Now()
	harness.Eventually(s.t, "a notification", func() error {
		renew()
		return s.inboxes[grade].Has("opened", code, subject)
	})
	took := time.Since(shown)
	s.t.Logf("       %s (%s) of %s was sent after %.0f s", code, grade, subject, took.Seconds())
	harness.Must(s.t, harness.Expect(took <= notificationTimeMax, "the limit is %v", notificationTimeMax))
}

// clearInboxes checks that nothing was sent twice.
func (s *site) clearInboxes() {
	s.t.Helper()
	for _, in := range s.inboxes {
		harness.Must(s.t, in.Repeats())
		in.Clear()
	}
}

func (st step) subject() string { return fmt.Sprint("node/", st.node+1) }
