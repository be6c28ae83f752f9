// Package lobby is where a machine waits that belongs to no cluster yet. It asks other machines
// with the same secret how they stand, tells them how it stands itself, and drives the rules of
// package formation, until the machine can join a cluster or has founded one with them.
//
// The mailbox's owner holds the state. What a machine has promised is on disk before any other
// machine hears of it. The package must not know how machines are found and reached: both are
// given.
package lobby

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"
	"time"

	"cairn/engine/formation"
	"cairn/engine/internal/smallfile"
	"cairn/platform/clock"
	"cairn/platform/mailbox"
	"cairn/platform/vfs"
)

const (
	// File is what a machine has promised, in its data directory. It stays when the machine belongs
	// to a cluster: others may still wait to hear of it.
	File         = "formation.json"
	fileBytesMax = 1 << 20

	beat       = time.Second     // between two questions to the same machine
	elsewhere  = 10 * beat       // the same where nobody new is
	findPause  = 4 * time.Second // between the first two searches; it doubles up to findMax
	findMax    = 10 * time.Second
	addressMax = 254         // addresses that are asked
	forgetMax  = time.Minute // an address where nobody has answered for so long is given up, unless it was given
	inboxMax   = 1024
)

// Config says who waits.
type Config struct {
	Dir string
	// Expect is how many machines found a cluster; 0: this one waits for a cluster that exists.
	Expect int
	// Own is this machine. It is reached at that address for sure only if Told is set.
	Own  formation.Machine
	Told bool
	// Port is where it listens for others.
	Port int
	// Known are addresses where other machines may be.
	Known []string
}

// Deps is the outside.
type Deps struct {
	Runtime mailbox.Runtime
	FS      vfs.FS
	Random  io.Reader
	Log     *slog.Logger
	// Ask puts a question to the machine at an address. done is called once, from any goroutine.
	Ask func(address string, question []byte, done func(answer []byte, err error))
	// Find looks once for machines; found may be called until the next look. nil: nobody looks.
	Find func(found func(address string))
	// Own says where others reach this machine, as long as nobody else has; nil: Config says it.
	Own func() string
	// Done is called once, by the lobby's owner, when the machine has an outcome, or an error that
	// ends the waiting. It must not block.
	Done func(formation.Outcome, error)
}

// Lobby is one machine's waiting.
type Lobby struct {
	box *mailbox.Mailbox[message]
}

// message is what the owner takes: a question, an answer, an address that was found, or a wish to
// know what is waited for.
type message struct {
	said    *formation.Standing
	address string
	asked   bool // address was asked, and said is its answer; nil where it gave none
	reply   func([]byte)
	waits   func(string)
	again   bool // the cluster that was there does not let this machine in: go on
}

type owner struct {
	cfg      Config
	deps     Deps
	l        *Lobby
	rules    *formation.Founding
	kept     []byte // as it is on disk
	places   map[string]*place
	first    map[string]answered // by key
	nextFind time.Duration
	pause    time.Duration // between the last two searches
	done     bool
	told     string
}

// answered is where and when a machine was heard last.
type answered struct {
	address string
	at      time.Duration
}

// place is an address where a machine may be.
type place struct {
	given    bool
	asking   bool
	next     time.Duration
	answered time.Duration // or when it was found
}

// Protected describes File for its verification and repair.
var Protected = smallfile.File{
	Name: File, BytesMax: fileBytesMax,
	Validate: func(b []byte) error { return json.Unmarshal(b, new(formation.Kept)) },
	Remedy:   "delete the file once the cluster has been founded; before that, give the machine an empty data directory",
}

// Read is what a machine has promised.
func Read(fs vfs.FS, dir string) (formation.Kept, error) {
	var k formation.Kept
	b, err := Protected.Read(fs, dir)
	if errors.Is(err, vfs.ErrNotExist) {
		return k, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &k)
	}
	if err != nil {
		err = fmt.Errorf("read %s, which says what this machine has promised others: %w", path.Join(dir, File), err)
	}
	return k, err
}

// Open begins to wait.
func Open(cfg Config, deps Deps) (*Lobby, error) {
	kept, err := Read(deps.FS, cfg.Dir)
	if err != nil {
		return nil, err
	}
	o := &owner{cfg: cfg, deps: deps, l: &Lobby{}, places: map[string]*place{}, first: map[string]answered{}}
	now := deps.Runtime.Clock().Now()
	o.rules = formation.NewFounding(cfg.Expect, cfg.Own, cfg.Told, cfg.Port, kept, now.Mono)
	if o.kept, err = json.Marshal(o.rules.Kept()); err != nil {
		return nil, err
	}
	for _, address := range cfg.Known {
		o.places[address] = &place{given: true}
	}
	o.l.box = mailbox.New(deps.Runtime, "lobby", inboxMax, o)
	o.l.box.Wake()
	return o.l, nil
}

// Answer answers another machine, which has come from a host. reply is called once, from any
// goroutine, unless the lobby closes first; nil is no answer.
func (l *Lobby) Answer(host string, question []byte, reply func([]byte)) {
	var s formation.Standing
	if err := json.Unmarshal(question, &s); err != nil {
		reply(nil)
		return
	}
	at := cmp.Or(s.At, net.JoinHostPort(host, strconv.Itoa(s.Port)))
	if l.box.Send(message{said: &s, address: at, reply: reply}) != nil {
		reply(nil)
	}
}

// Waits calls done with what the machine waits for, for people.
func (l *Lobby) Waits(done func(string)) {
	if l.box.Send(message{waits: done}) != nil {
		done("")
	}
}

// Again has the machine go on waiting after an outcome that came to nothing.
func (l *Lobby) Again() { l.box.Post(message{again: true}) }

// Close ends the waiting.
func (l *Lobby) Close() { l.box.Close() }

// Step implements mailbox.Owner.
func (o *owner) Step(now clock.Now, batch []message) (wake time.Duration) {
	for _, m := range batch {
		o.take(now.Mono, m)
	}
	if o.deps.Own != nil {
		o.rules.Reached(o.deps.Own)
	}
	if err := o.decide(now.Mono); err != nil {
		o.end(formation.Outcome{}, err)
		return 0
	}
	for _, m := range batch { // only now is on disk what they are told
		if m.reply != nil {
			m.reply(o.standing(now.Mono, m.address))
		}
	}
	o.ask(now.Mono)
	if waits := o.rules.Waits(now.Mono); waits != o.told && !o.done {
		o.told = waits
		o.deps.Log.Info("this machine waits for a cluster", "for", waits)
	}
	return now.Mono + beat/4
}

func (o *owner) take(now time.Duration, m message) {
	switch {
	case m.waits != nil:
		m.waits(o.rules.Waits(now))
		return
	case m.again:
		o.done = false
		return
	case m.said == nil && !m.asked:
		o.meet(now, m.address)
		return
	}
	if m.said == nil {
		p := o.placed(m.address)
		p.next, p.asking = now+beat, false
		return
	}
	o.meet(now, m.address)
	pause := beat
	first, known := o.first[m.said.Key]
	if m.said.Key == o.cfg.Own.Key || known && first.address != m.address && now-first.at < 2*beat {
		pause = elsewhere // it is this machine, or answers at another address too
	} else {
		o.first[m.said.Key] = answered{m.address, now}
	}
	o.placed(m.address).heard(now, pause, m.asked)
	o.rules.Hear(now, m.address, *m.said)
	for _, address := range m.said.Others {
		o.meet(now, address)
	}
}

// placed is what is known of an address; what is not is given up already.
func (o *owner) placed(address string) *place {
	if p := o.places[address]; p != nil {
		return p
	}
	return &place{}
}

// heard notes that a machine has answered or asked: what each says of itself counts the same.
func (p *place) heard(now, pause time.Duration, asked bool) {
	p.next, p.asking = now+pause, p.asking && !asked
	p.answered = now
}

// meet notes an address where a machine may be.
func (o *owner) meet(now time.Duration, address string) {
	if o.places[address] == nil && len(o.places) < addressMax {
		o.places[address] = &place{answered: now}
	}
}

// decide applies the rules, and writes down what was promised.
func (o *owner) decide(now time.Duration) error {
	var out formation.Outcome
	if !o.done {
		var id [16]byte
		if _, err := io.ReadFull(o.deps.Random, id[:]); err != nil {
			return err
		}
		out = o.rules.Step(now, hex.EncodeToString(id[:]))
	}
	b, err := json.Marshal(o.rules.Kept())
	if err != nil {
		return err
	}
	if !slices.Equal(b, o.kept) {
		if err := Protected.Write(o.deps.FS, o.cfg.Dir, b); err != nil {
			return err
		}
		o.kept = b
	}
	if out.Founded != nil || len(out.Join) > 0 {
		o.end(out, nil)
	}
	return nil
}

func (o *owner) end(out formation.Outcome, err error) {
	if !o.done {
		o.done = true
		o.deps.Done(out, err)
	}
}

// standing is what to tell a machine at an address.
func (o *owner) standing(now time.Duration, to string) []byte {
	s := o.rules.Standing(now)
	s.You = to
	b, err := json.Marshal(s)
	if err != nil {
		return nil
	}
	return b
}

// ask asks everybody whose turn it is, and looks for more.
func (o *owner) ask(now time.Duration) {
	if o.deps.Find != nil && now >= o.nextFind {
		o.pause = min(max(2*o.pause, findPause), findMax)
		o.nextFind = now + o.pause
		o.deps.Find(func(address string) { _ = o.l.box.Send(message{address: address}) })
	}
	for _, address := range slices.Sorted(maps.Keys(o.places)) {
		p := o.places[address]
		if !p.given && now-p.answered > forgetMax {
			delete(o.places, address)
			continue
		}
		if p.asking || now < p.next {
			continue
		}
		p.asking = true
		o.deps.Ask(address, o.standing(now, address), func(b []byte, err error) {
			m := message{address: address, asked: true}
			var s formation.Standing
			if err == nil && json.Unmarshal(b, &s) == nil {
				m.said = &s
			}
			o.l.box.Post(m)
		})
	}
}
