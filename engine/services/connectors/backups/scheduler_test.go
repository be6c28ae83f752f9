package backups

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"cairn/engine/control/backup"
	"cairn/engine/kafka/batch"
	"cairn/engine/services/connect/task"
	"cairn/engine/services/connect/task/tasktest"
	"cairn/engine/storage/backup/archive"
	"cairn/engine/storage/backup/objects"
	"cairn/engine/storage/backup/series"
	"cairn/platform/clock"
)

// site is a cluster with one partition, which grows by a record per run, and its bucket.
type site struct {
	t    *testing.T
	env  *task.Env
	stop func() error

	mu      sync.Mutex // protects the fields below
	objects map[string][]byte
	faults
	records int64
}

type faults struct {
	archived                         func(name string) bool
	denyRead, denyList, hidden, hang bool
	behind                           int
	missed                           int64
}

// bubbleClock follows the time of synctest.
type bubbleClock struct {
	clock.Clock
	began time.Time
}

func (c bubbleClock) Now() clock.Now {
	return clock.Now{Wall: time.Now(), Mono: time.Since(c.began)}
}

func inSite(t *testing.T, more map[string]string, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2027, 1, 30, 0, 0, 0, 0, time.UTC)))
		identity, _ := age.GenerateX25519Identity()
		values := map[string]string{urlSetting: "https://s3.invalid/bucket", accessKeySetting: "a", secretKeySetting: "b", recipientsSetting: identity.Recipient().String(), signingSetting: series.NewSigningKey()}
		maps.Copy(values, more)
		s := &site{t: t, env: tasktest.NewEnv(t, Type(nil, nil), values), objects: map[string][]byte{}}
		s.env.Clock = bubbleClock{began: time.Now()}
		test(s)
	})
}

func (s *site) start() {
	typ := &task.Type{Run: func(ctx context.Context, env *task.Env) error {
		return runOn(ctx, env, s, target{s, "bucket", func() {}, func() int64 { return 0 }})
	}}
	s.stop, _ = tasktest.Start(s.t, typ, s.env)
}

func (s *site) restart() {
	if err := s.stop(); err != nil {
		s.t.Fatal(err)
	}
	s.start()
}

func (s *site) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// after lets time pass, and compares the findings and the incidents.
func (s *site) after(d time.Duration, want string) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got []string
	report := s.env.Report()
	for _, f := range report.Findings {
		got = append(got, fmt.Sprintf("%s:%v", f.Code, f.Bad))
	}
	for code, i := range tasktest.Incidents(s.env) {
		got = append(got, fmt.Sprintf("%s=%d", code, i.Records))
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		s.t.Fatalf("got %q, want %q: %+v", got, want, report)
	}
}

func (s *site) wantSeries(want int) {
	s.t.Helper()
	if got := s.entries(""); len(got) != want {
		s.t.Fatalf("the bucket has the series %v, want %d", got, want)
	}
}

func (s *site) WriteIncrement(ctx context.Context, cfg series.WriterConfig, state *series.State, options backup.IncrementOptions) (done backup.Increment, err error) {
	var end, missed int64
	s.change(func() { s.records++; end, missed, cfg.Behind, s.missed = s.records, s.missed, s.behind, 0 })
	if missed > 0 {
		options.Missed(missed, "topic t")
	}
	topic := archive.Topic{Name: "t", ID: []byte{1}, ReplicationFactor: 1, Partitions: []archive.Range{{End: end}}}
	w, key := series.NewWriter(ctx, cfg, state), series.KeyOf(topic.ID, 0)
	if err := w.Begin(&archive.Manifest{Header: archive.Header{Time: time.Now()}, Topics: []archive.Topic{topic}}, strings.NewReader("znodes"), 6); err != nil {
		return done, err
	}
	p, _ := w.Position(key)
	w.Open(key, p)
	o := batch.NewOptions()
	o.BaseOffset = end - 1
	b := batch.NewBuilder(o)
	b.Append(1, nil, make([]byte, 2000))
	data, _ := b.Build(nil)
	if err := w.Append(data); err != nil {
		return done, err
	}
	w.Advance(0, end, 0)
	done.Run, err = w.Commit()
	return done, err
}

func (s *site) Put(ctx context.Context, name string, data []byte) error {
	s.mu.Lock()
	hang := s.hang
	s.objects[name] = bytes.Clone(data)
	s.mu.Unlock()
	s.env.Meters.NetworkBytes.Add(int64(len(data)))
	if hang {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

func (s *site) Get(_ context.Context, name string, _ int64) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch data := s.objects[name]; {
	case s.denyRead, data == nil && s.denyList:
		return nil, objects.ErrDenied
	case data == nil:
		return nil, objects.ErrMissing
	case s.archived != nil && s.archived(name):
		return nil, objects.ErrArchived
	default:
		return data, nil
	}
}

func (s *site) Probe(ctx context.Context, name string) error {
	_, err := s.Get(ctx, name, 0)
	return err
}

func (s *site) List(_ context.Context, folder string) ([]objects.Entry, error) {
	var f faults
	if s.change(func() { f = s.faults }); f.denyList {
		return nil, objects.ErrDenied
	} else if f.hidden {
		return nil, nil
	}
	return s.entries(folder), nil
}

func (s *site) entries(folder string) (entries []objects.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if rest, ok := strings.CutPrefix(name, folder); ok {
			first, _, deeper := strings.Cut(strings.TrimPrefix(rest, "/"), "/")
			entries = append(entries, objects.Entry{Name: first, Archived: !deeper && s.archived != nil && s.archived(name)})
		}
	}
	return slices.Compact(entries)
}

func (s *site) Delete(context.Context, string) error { return objects.ErrDenied }

func TestLostObjectsBeginANewSeries(t *testing.T) {
	for _, fault := range []string{"delete /packs/", "delete /indexes/", "archive /packs/", "archive /", "delete /", "unlisted /packs/"} {
		verb, folder, _ := strings.Cut(fault, " ")
		t.Log(fault)
		inSite(t, nil, func(s *site) {
			s.denyList = verb == "unlisted"
			s.start()
			s.after(25*time.Hour+time.Minute, "")
			s.change(func() {
				old := maps.Clone(s.objects)
				hit := func(name string) bool {
					return old[name] != nil && (folder == "/" || strings.Contains(name, folder+"0000000001-"))
				}
				if verb == "archive" {
					s.archived = hit
				} else {
					maps.DeleteFunc(s.objects, func(name string, _ []byte) bool { return hit(name) })
				}
			})
			s.after(50*time.Hour, "backup-target-changed=0")
			s.change(func() { s.denyList = false })
			r := series.Repository{Store: s, Series: s.env.Report().Details.(map[string]any)["series"].(string)}
			if v, err := r.Verify(s.t.Context(), false, func(int64, float64) {}); err != nil || len(v.Damage) > 0 || len(s.entries("")) > 2 {
				s.t.Errorf("the series are %v, and the last one has %+v (%v)", s.entries(""), v, err)
			}
		})
	}
}

func TestATargetThatDamagesEachCopyGetsOneADay(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.archived = func(name string) bool { return strings.Contains(name, "/packs/") }
		s.start()
		s.after(3*time.Hour, "backup-damaged:true backup-target-changed=0")
		s.restart()
		s.after(0, "backup-damaged:true backup-target-changed=0")
		s.wantSeries(2)
		s.after(23*time.Hour, "backup-damaged:true backup-target-changed=0")
		s.wantSeries(3)
		s.change(func() { s.archived = nil })
		s.after(time.Hour, "backup-target-changed=0")
	})
}

func TestARunThatIsNotListedIsBad(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.hidden = true
		s.start()
		s.after(time.Minute, "backup-unconfirmed:true")
		s.change(func() { s.hidden = false })
		s.after(time.Hour, "")
	})
}

func TestAWriteOnlyKeyIsMentionedOnce(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.denyRead, s.denyList = true, true
		s.start()
		s.after(time.Minute, "backup-unconfirmed:false")
		s.after(24*time.Hour, "")
		s.restart()
		s.after(2*time.Hour, "")
		s.wantSeries(1)
	})
}

func TestAHangingTargetIsBadAfterAMinute(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.hang = true
		s.start()
		s.after(50*time.Second, "")
		s.after(20*time.Second, "backup-stalled:true")
		s.after(9*time.Minute, "backup-failed:true")
		s.change(func() { s.hang = false })
		s.after(11*time.Minute, "")
	})
}

func TestTheMonthsLimitSurvivesARestart(t *testing.T) {
	inSite(t, map[string]string{"max.bytes.per.month": "20000"}, func(s *site) {
		s.start()
		s.after(20*time.Hour, "backup-month-limit:true backup-overdue:true")
		s.restart()
		s.after(20*time.Hour, "backup-month-limit:true backup-overdue:true")
		if used := s.env.Meters.NetworkBytes.Load(); used > 20_000 || used < 15_000 {
			s.t.Errorf("the backup has used %d bytes", used)
		}
		s.after(8*time.Hour+2*time.Minute, "")
	})
}

func TestIncompleteRunsAndMissedRecords(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.behind, s.missed = 1, 7
		s.start()
		s.after(45*time.Second, "backup-incomplete:false backup-missed-records=7")
		s.after(5*time.Hour, "backup-incomplete:true backup-missed-records=7")
		s.change(func() {
			if s.behind = 0; s.records > 15 {
				s.t.Errorf("%d runs in five hours", s.records)
			}
		})
		s.after(time.Hour, "backup-missed-records=7")
	})
}

func TestAPausedBackupBecomesOverdue(t *testing.T) {
	inSite(t, nil, func(s *site) {
		if early, late := paused(s.env.Config, 2*time.Hour), paused(s.env.Config, 3*time.Hour); early != nil || len(late) != 1 || !late[0].Bad {
			s.t.Errorf("got %v, and then %v", early, late)
		}
	})
}

func TestOnlyACompletedRunMovesTheHold(t *testing.T) {
	inSite(t, map[string]string{holdSetting: "t"}, func(s *site) {
		s.start()
		s.after(time.Minute, "")
		s.change(func() { s.hang = true })
		s.after(59*time.Minute+time.Second, "")
		if kept := s.env.Holder.(*tasktest.Holder).Kept(); len(kept) != 1 || kept[0].Offset != 1 {
			s.t.Errorf("the hold is at %+v", kept)
		}
	})
}
