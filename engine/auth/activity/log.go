package activity

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Log has one node's entries. Its zero value records nothing until Start. It is safe for concurrent
// use.
type Log struct {
	mu                  sync.Mutex // protects all fields; only now is called while it is held
	now                 func() time.Time
	changed             chan struct{}
	checks              map[string]func(Entry) bool // by action
	worked, onlyRefused table
}

// table is a bounded set of entries.
type table struct {
	entries map[Key]*Entry
	counts  map[string]int // by user
	swept   time.Time
}

// Start begins with an earlier result of Successes. The channel is signaled when that result has
// another key, password or day.
func (l *Log) Start(now func() time.Time, saved []Entry) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now, l.changed = now, make(chan struct{}, 1)
	for _, s := range saved {
		if e := l.worked.add(s.Key, now()); e != nil {
			e.Worked, e.Credential, e.Example = s.Worked, s.Credential, s.Example
		}
	}
	return l.changed
}

// SetCheck sets the function that reports whether an entry's last success would be allowed now.
func (l *Log) SetCheck(action string, allowed func(Entry) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checks == nil {
		l.checks = map[string]func(Entry) bool{}
	}
	l.checks[action] = allowed
}

// Revoked reports whether an entry's last success would be refused now. A node that does not serve the
// action's protocol concludes that only from the refusal of the same name.
func (l *Log) Revoked(e Entry) bool {
	l.mu.Lock()
	allowed := l.checks[e.Action]
	l.mu.Unlock()
	if allowed == nil {
		return e.Name != ""
	}
	return !allowed(e)
}

// Record notes the result of an attempt. The key's strings are borrowed until Record returns.
func (l *Log) Record(k Key, credential string, allowed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.now == nil || max(len(k.User), len(k.Name)) > nameBytesMax {
		return
	}
	now := l.now()
	for _, key := range [...]Key{{User: k.User, Action: k.Action}, k} {
		if allowed {
			l.allow(key, k.Name, credential, now)
		} else {
			l.refuse(key, now)
		}
	}
}

func (l *Log) allow(k Key, name, credential string, now time.Time) {
	const day = 24 * 60 * 60
	l.onlyRefused.remove(k)
	e := l.worked.add(k, now)
	if e == nil {
		return
	}
	if e.Worked/day != now.Unix()/day || (k.Action == Login && e.Credential != credential) {
		l.signal()
	}
	if e.Worked == now.Unix() && e.Refused == nil && k.Action != Login {
		return // one example a second spares a busy client's requests an allocation
	}
	if e.Example != name {
		e.Example = strings.Clone(name)
	}
	e.Worked, e.Credential, e.Refused = now.Unix(), credential, nil
}

func (l *Log) refuse(k Key, now time.Time) {
	e := l.worked.entries[k]
	if e == nil {
		e = l.onlyRefused.add(k, now) // it may have worked on another node
	}
	if e != nil && !slices.Contains(e.Refused, now.Unix()) {
		e.Worked = min(e.Worked, now.Unix()) // the clock may have been set back
		*e = e.Merge(Entry{Refused: []int64{now.Unix()}})
	}
}

// Forget drops a user's entries.
func (l *Log) Forget(user string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.worked.counts[user] > 0 {
		l.signal()
	}
	l.worked.removeIf(func(e *Entry) bool { return e.User == user })
	l.onlyRefused.removeIf(func(e *Entry) bool { return e.User == user })
}

// Successes returns the entries that have worked.
func (l *Log) Successes() []Entry { return l.list(func(e *Entry) bool { return e.Worked != 0 }) }

// Refusals returns the entries with a recent refusal.
func (l *Log) Refusals() []Entry {
	return l.list(func(e *Entry) bool { return e.refusedLately(l.now()) })
}

// Find returns the entries of those keys that have worked.
func (l *Log) Find(keys []Key) (found []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range keys {
		if e := l.worked.entries[k]; e != nil {
			found = append(found, *e)
		}
	}
	return found
}

func (l *Log) list(which func(*Entry) bool) (found []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range []*table{&l.worked, &l.onlyRefused} {
		for _, e := range t.entries {
			if which(e) {
				found = append(found, *e)
			}
		}
	}
	return found
}

func (l *Log) signal() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// add returns a key's entry, which it creates if there is room, or else nil.
func (t *table) add(k Key, now time.Time) *Entry {
	if e := t.entries[k]; e != nil {
		return e
	}
	if t.full(k) && now.Sub(t.swept).Abs() >= time.Minute {
		t.swept = now
		anyUser, idleSince := len(t.entries) >= entriesMax, now.Add(-idleMin).Unix()
		t.removeIf(func(e *Entry) bool { return (anyUser || e.User == k.User) && e.last() < idleSince })
	}
	if t.full(k) {
		return nil
	}
	if t.entries == nil {
		t.entries, t.counts = map[Key]*Entry{}, map[string]int{}
	}
	e := &Entry{Key: Key{strings.Clone(k.User), k.Action, strings.Clone(k.Name)}}
	t.entries[e.Key] = e
	t.counts[e.User]++
	return e
}

func (t *table) full(k Key) bool {
	return len(t.entries) >= entriesMax || (k.Name != "" && t.counts[k.User] >= entriesPerUserMax)
}

func (t *table) removeIf(which func(*Entry) bool) {
	for k, e := range t.entries {
		if which(e) {
			t.remove(k)
		}
	}
}

func (t *table) remove(k Key) {
	e := t.entries[k]
	if e == nil {
		return
	}
	delete(t.entries, k)
	t.counts[e.User]--
	if t.counts[e.User] == 0 {
		delete(t.counts, e.User)
	}
}
