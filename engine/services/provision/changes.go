package provision

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"cairn/engine/base/plural"
	"cairn/engine/control/doctor"
	"cairn/engine/format/sitefile"
)

const (
	// The file of the setting `site-file` differs from the cluster, or cannot be read. A node applies
	// that file only once, so a later edit needs `cairn apply`. Grade: note.
	codeSiteChanged doctor.Code = "site-file-changed"
	// No user has the name and the password in the `[admin]` table. A node applies that table only
	// once, so later edits have no effect. Grade: note.
	codeAdminChanged doctor.Code = "admin-setting-unused"
)

const (
	// comparisonWait is how long a diagnosis waits for a comparison before it uses the previous one.
	comparisonWait = time.Second
	// noteAgeMax is how long a note stands without a new comparison. An admin may have made the change
	// without the file.
	noteAgeMax = 5 * time.Minute
)

// changes compares the settings with a cluster that is set up, whenever findings are requested.
type changes struct {
	requests chan chan struct{} // the channel is closed after a comparison
	latest   atomic.Pointer[[]doctor.Finding]
}

// comparison remembers a result, because checking passwords is slow.
type comparison struct {
	input    [sha256.Size]byte
	at       time.Duration
	findings []doctor.Finding
}

// update calls compare if the input has changed, or a note is old. After an error, the result stands.
func (c *comparison) update(now time.Duration, input []any, compare func() ([]doctor.Finding, error)) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%#v", input)) // fmt sorts the keys of maps
	if sum == c.input && (c.findings == nil || now-c.at < noteAgeMax) {
		return
	}
	if findings, err := compare(); err == nil {
		*c = comparison{sum, now, findings}
	}
}

func (p *provisioner) changeFindings() []doctor.Finding {
	done := make(chan struct{})
	select {
	case p.changes.requests <- done:
		select {
		case <-done:
		case <-time.After(comparisonWait):
		}
	default:
	}
	if latest := p.changes.latest.Load(); latest != nil {
		return *latest
	}
	return nil
}

func (p *provisioner) watchChanges(ctx context.Context) {
	var admin, site comparison
	for {
		select {
		case <-ctx.Done():
			return
		case done := <-p.changes.requests:
			if p.serving() {
				p.compareAdmin(&admin)
				p.compareSite(ctx, &site)
				p.changes.latest.Store(new(slices.Concat(admin.findings, site.findings)))
			}
			close(done)
		}
	}
}

func (p *provisioner) compareAdmin(c *comparison) {
	if p.cfg.Admin == nil {
		return
	}
	admin, err := p.cfg.Admin()
	if err != nil { // deleting the password's file is good practice
		*c = comparison{}
		return
	}
	users := p.env.Accounts.Users
	_, entry, exists := users.EntryOf(admin.Name)
	c.update(p.env.Clock.Now().Mono, []any{admin, entry}, func() ([]doctor.Finding, error) {
		if exists && (admin.PasswordHash != "" || users.HasPassword(admin.Name, admin.Password)) {
			return nil, nil
		}
		return note(codeAdminChanged, "the cluster has no user %s with the password of [admin], which is applied only once: "+
			"update or remove [admin], or add that user to the site file and run `cairn apply`", admin.Name), nil
	})
}

func (p *provisioner) compareSite(ctx context.Context, c *comparison) {
	if p.cfg.LoadSite == nil || p.env.Broker == nil {
		return
	}
	wrong := func(err error) []doctor.Finding {
		return note(codeSiteChanged, "the site file was applied once, and now has a mistake: %s; correct it, and run `%s`", oneLine(err), p.cfg.ApplyCommand)
	}
	f, err := p.cfg.LoadSite()
	if err != nil {
		*c = comparison{findings: wrong(err)}
		return
	}
	revision, err := p.site.Revision()
	if err != nil {
		return
	}
	c.update(p.env.Clock.Now().Mono, []any{f.Tables, revision}, func() ([]doctor.Finding, error) {
		ids, err := p.site.Differences(ctx, f)
		if _, refused := errors.AsType[sitefile.Error](err); refused {
			return wrong(err), nil
		}
		if err != nil || ids == nil {
			return nil, err
		}
		return note(codeSiteChanged, "the site file differs from the cluster in %s, and is applied automatically only once: "+
			"run `%s`, or update the file", plural.List(ids), p.cfg.ApplyCommand), nil
	})
}

func note(code doctor.Code, format string, args ...any) []doctor.Finding {
	return []doctor.Finding{{Grade: doctor.Note, Code: code, Text: fmt.Sprintf(format, args...)}}
}
