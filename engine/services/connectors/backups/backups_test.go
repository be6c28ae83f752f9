package backups

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"cairn/engine/base/feature"
	"cairn/engine/control/backup"
	"cairn/engine/services/connect/task"
	"cairn/engine/storage/backup/series"
)

func TestScheduleAndFindings(t *testing.T) {
	now, failure := time.Unix(1e9, 0), errors.New("refused")
	ago := func(d time.Duration) history {
		return history{Last: &backup.Increment{Run: series.Run{Time: now.Add(-d)}}}
	}
	for name, c := range map[string]struct {
		status
		wait time.Duration
		want string
	}{
		"new":             {status{history: history{Began: now}}, 0, ""},
		"never completed": {status{history: history{Began: now.Add(-3 * time.Hour)}}, 0, "backup-overdue:true "},
		"recent":          {status{history: ago(20 * time.Minute)}, 40 * time.Minute, ""},
		"clock set back":  {status{history: ago(-1000 * time.Hour)}, 0, ""},
		"short retention": {status{history: history{Last: &backup.Increment{Run: series.Run{Time: now}, Missed: 3}}}, time.Hour, "backup-missed-records:false "},
		"one failure":     {status{history: ago(time.Hour), failure: failure, failures: 1}, time.Second, "backup-failed:false "},
		"long outage":     {status{history: ago(99 * time.Hour), failure: failure, failures: 400, failingFor: time.Hour}, retryDelayMax, "backup-failed:true backup-overdue:true "},
	} {
		c.interval = time.Hour
		got := ""
		for _, f := range c.report(now, month{}).Findings {
			got += fmt.Sprintf("%s:%v ", f.Code, f.Bad)
		}
		if got != c.want || c.delay(now) != c.wait {
			t.Errorf("%s: got %q and a delay of %v", name, got, c.delay(now))
		}
	}
}

func TestDeadline(t *testing.T) {
	s, now := status{interval: time.Hour}, time.Unix(1e9, 0)
	if !s.deadline().IsZero() {
		t.Error("the first run can be late")
	}
	for i, c := range []struct {
		behind int
		want   time.Duration
	}{{0, 66 * time.Minute}, {1, time.Hour}, {1, time.Hour}, {0, 246 * time.Minute}} {
		s.complete(&backup.Increment{Run: series.Run{Time: now.Add(time.Duration(i) * time.Hour), Behind: c.behind}})
		if got := s.deadline().Sub(now); got != c.want {
			t.Errorf("after run %d: got %v, want %v", i+1, got, c.want)
		}
	}
}

func TestSettings(t *testing.T) {
	identity, _ := age.GenerateX25519Identity()
	for change, want := range map[string]string{
		"interval=1d": "<nil>", "url=": "either this or directory", "directory=/mnt": "either this or directory", "directory=mnt": "absolute",
		"url=s3://bucket/site": "https://HOST/BUCKET", "url=https://s3.invalid": "bucket name", "url=https://backups.s3.invalid": "<nil>", "url=https://a:SECRET@s3.invalid/bucket": "credentials",
		"secret.access.key=": "requires", "keep.runs=3": "never deletes", "signing.key=SECRET": "at least 20",
		"topics.exclude=*,_a": "<nil>", "topics.exclude=_*": "matches _schemas", "topics.exclude=a/b": "not the name or pattern", "hold.topics=a/b": "not the name or pattern",
		"recipients=age1": "public keys", "recipients=" + identity.String(): "private key",
	} {
		values := map[string]string{urlSetting: "https://s3.invalid/bucket", accessKeySetting: "a", secretKeySetting: "b", recipientsSetting: identity.Recipient().String()}
		key, value, _ := strings.Cut(change, "=")
		values[key] = value
		if _, err := Type(nil, nil).Parse(values, true); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), "SECRET") {
			t.Errorf("%s: got %v, want %q", change, err, want)
		}
	}
}

func TestExclusionsWaitForAllNodes(t *testing.T) {
	identity, _ := age.GenerateX25519Identity()
	typ := Type(nil, func(feature.Feature, feature.OfflinePolicy) error { return errors.New("node 2 is older") })
	for excluded, want := range map[string]string{"": "<nil>", "debug": "node 2 is older"} {
		c, _ := typ.Parse(map[string]string{directorySetting: "/mnt", recipientsSetting: identity.Recipient().String(), excludeSetting: excluded}, true)
		if err := typ.Admit(t.Context(), c, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q: got %v, want %q", excluded, err, want)
		}
	}
}

func TestAPublicKeyIsNoSigningKey(t *testing.T) {
	identity, _ := age.GenerateX25519Identity()
	public, typ := identity.Recipient().String(), Type(nil, nil)
	for key, want := range map[string]string{series.NewSigningKey(): "<nil>", public: "public key"} {
		c, _ := typ.Parse(map[string]string{directorySetting: "/mnt", recipientsSetting: public, signingSetting: key}, true)
		if err := typ.Admit(t.Context(), c, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q: got %v, want %q", key, err, want)
		}
	}
}

func TestAFailureMakesPruningDueOnce(t *testing.T) {
	s := status{history: history{Last: &backup.Increment{Run: series.Run{Number: 200}}}}
	if s.pruneDue(168, 190) || !s.pruneDue(168, 179) || !s.pruneDue(168, 0) {
		t.Error("pruning is not due just at the start and after 21 runs")
	}
	if s.failures = 1; !s.pruneDue(168, 190) || s.pruneDue(168, 200) {
		t.Error("pruning is not due once after a failure")
	}
}

func TestWastedUploadsAreBounded(t *testing.T) {
	s, now := status{interval: time.Hour, failure: errors.New("refused"), uploaded: 64 << 20}, time.Unix(1e9, 0)
	for end := now.AddDate(0, 0, 30); now.Before(end); now = now.Add(s.delay(now)) {
		s.failures++
		s.countWaste(0)
	}
	if text := s.findings(now)[0].Text; s.failures > 40 || !strings.Contains(text, "waits 24h") {
		t.Errorf("%d attempts in a month, and the finding %q", s.failures, text)
	}
	unreachable := s
	unreachable.uploaded = 0
	unreachable.countWaste(0)
	if s.countWaste(60 << 20); s.delay(now) != retryDelayMax || unreachable.delay(now) != retryDelayMax {
		t.Errorf("the delay is %v after progress, and %v without an upload", s.delay(now), unreachable.delay(now))
	}
}

func TestOnlyOwnSeriesAreRemembered(t *testing.T) {
	positions, _ := (&series.State{Series: "b", Next: 7}).Encode()
	state := map[string][]byte{seriesKey: positions, ownKey: []byte(`{"cluster_id":"c","earlier":[{"series":"a","next":2}]}`)}
	check := func(clusterID string, ending bool, want string) {
		t.Helper()
		if got := fmt.Sprint(loadOwnSeries(func(key string) []byte { return state[key] }, clusterID, ending)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	check("c", false, "{c [{a 2}]}")
	check("c", true, "{c [{a 2} {b 7}]}")
	check("other", true, "{other []}")
	state[task.RestoredKey] = []byte("{}")
	check("c", true, "{c []}")
}

func TestUnsignedRunsAreNoted(t *testing.T) {
	if found := (&status{unsigned: true}).report(time.Time{}, month{}).Findings; len(found) != 1 || found[0].Code != codeUnsigned {
		t.Errorf("unsigned runs have the findings %v", found)
	}
}
