package timekeeping

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/beevik/ntp"
)

const (
	askTime       = 3 * time.Second // for all servers of a round, with the look-up of their names
	serversMax    = 12
	addressesMax  = 4 // of one name: a pool's name has as many
	rememberEvery = 10 * time.Minute
	ntpPort       = "123"
)

// pool is asked where no servers are set. The second name is the one that has IPv6 addresses too.
var pool = []string{"pool.ntp.org", "2.pool.ntp.org"}

// Servers are names or addresses of NTP servers, each with or without a port.
type Servers struct {
	Set     []string // by the machine's settings: no others are asked
	Learned []string // by DHCP: compared with the public pool
}

func (s Servers) names() []string {
	if len(s.Set) > 0 {
		return s.Set
	}
	return slices.Concat(s.Learned, pool)
}

// Config is what Run needs.
type Config struct {
	Clock Clock
	// Built is when this program was built. A server that shows an earlier time is wrong.
	Built time.Time
	// File remembers the time across restarts, see Remember. "": nothing does.
	File string
	// Servers is called before each round.
	Servers func() Servers
	// Changed gets a value when the network has changed. A clock that was never set is then looked
	// after at once. It may be nil.
	Changed <-chan struct{}
	// Report is told what became of a round, in one line, whenever that differs from the one before.
	Report func(what string)
	// Peers returns the offsets to those nodes of the cluster whose clocks are synchronised. It is
	// called when no NTP server gives the time, and may be nil.
	Peers func() []Answer
	// Requests set the clock by hand. It may be nil.
	Requests <-chan Request
	// Synchronised is called whenever a source has set or confirmed the clock. It may be nil.
	Synchronised func(Source)
}

// Run keeps the clock right until ctx ends.
func Run(ctx context.Context, c Config) {
	k := &keeper{Config: c}
	next := time.NewTimer(0)
	defer next.Stop()
	remember := time.NewTicker(rememberEvery)
	defer remember.Stop()
	for {
		select {
		case <-ctx.Done():
			k.remember()
			return
		case <-remember.C:
			k.remember()
			continue
		case r := <-c.Requests:
			r.Done <- k.setByHand(r)
			continue
		case <-c.Changed:
			if k.discipline.Set() {
				continue
			}
		case <-next.C:
		}
		k.round(ctx)
		next.Reset(k.discipline.Next())
	}
}

// keeper is the state of Run, on whose goroutine all its methods are called.
type keeper struct {
	Config
	discipline Discipline
	reported   string
	following  Source // that gave the time in the last round; "": none did
	verified   bool   // some source has set or confirmed the clock
}

func (k *keeper) report(what string) {
	if what != k.reported && k.Report != nil {
		k.Report(what)
	}
	k.reported = what
}

// round asks the servers once and corrects the clock.
func (k *keeper) round(ctx context.Context) {
	first := !k.discipline.Set()
	answers, errs := k.ask(ctx, k.Servers().names())
	if ctx.Err() != nil {
		return
	}
	best, wrong, ok := Agree(answers)
	if !ok {
		k.discipline.Failed()
		k.following = ""
		k.report(disagreement(answers, errs) + k.followPeers())
		return
	}
	k.following = NTP
	var err error
	switch k.discipline.Agreed(best.Offset) {
	case Step:
		err = k.Clock.Step(best.Offset, best.Error)
		first = true
	case Slew:
		err = k.Clock.Slew(best.Offset, best.Error, k.discipline.Next())
	case Wait:
		k.report(fmt.Sprintf("%s says that the clock is off by more than %v; waiting whether that lasts", best.Server, slewMax))
		return
	}
	if err != nil {
		k.report(err.Error())
		return
	}
	what := fmt.Sprintf("the clock follows %d NTP servers", len(answers)-len(wrong))
	if len(wrong) > 0 {
		slices.Sort(wrong)
		what += "; these are wrong: " + strings.Join(wrong, ", ")
	}
	k.report(what)
	k.confirm(NTP)
	if first {
		k.remember()
	}
}

// disagreement says why a round failed.
func disagreement(answers []Answer, errs []error) string {
	if len(answers) == 0 {
		return fmt.Sprintf("no NTP server gives the time: %v", errors.Join(errs...))
	}
	var said []string
	for _, a := range answers {
		said = append(said, fmt.Sprintf("%s by %v", a.Server, a.Offset.Round(time.Second)))
	}
	slices.Sort(said)
	return "NTP servers disagree how far the clock is off: " + strings.Join(said, ", ")
}

// remember stores the time, and gives it to the hardware clock if it is known to be right.
func (k *keeper) remember() {
	var errs []error
	if k.File != "" {
		errs = append(errs, Remember(k.Clock, k.File))
	}
	if k.File != "" && k.verified {
		errs = append(errs, Remember(k.Clock, k.File+synchronisedSuffix))
	}
	if k.discipline.Set() {
		errs = append(errs, k.Clock.Keep())
	}
	if err := errors.Join(errs...); err != nil {
		k.report(err.Error())
	}
}

// ask asks all servers side by side.
func (k *keeper) ask(ctx context.Context, names []string) (answers []Answer, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var mu sync.Mutex // protects answers, errs and asked; nothing is waited for while it is held
	var all sync.WaitGroup
	asked := map[string]bool{}
	for _, name := range names {
		all.Go(func() {
			addresses, err := lookup(ctx, name)
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, cause(name, err))
				return
			}
			for _, address := range addresses {
				mu.Lock()
				skip := asked[address] || len(asked) >= serversMax // one server has one voice
				asked[address] = true
				mu.Unlock()
				if skip {
					continue
				}
				all.Go(func() {
					a, err := k.query(ctx, address)
					mu.Lock()
					defer mu.Unlock()
					if err != nil {
						errs = append(errs, cause(address, err))
						return
					}
					answers = append(answers, a)
				})
			}
		})
	}
	all.Wait()
	slices.SortFunc(answers, func(a, b Answer) int { return cmp.Compare(a.Server, b.Server) })
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return answers, errs
}

// lookup finds the addresses of a server, with its port.
func lookup(ctx context.Context, name string) ([]string, error) {
	host, port, err := net.SplitHostPort(name)
	if err != nil {
		host, port = name, ntpPort
	}
	if a, err := netip.ParseAddr(host); err == nil {
		return []string{net.JoinHostPort(a.String(), port)}, nil
	}
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, a := range found[:min(len(found), addressesMax)] {
		addresses = append(addresses, net.JoinHostPort(a.Unmap().String(), port))
	}
	return addresses, nil
}

// query asks one server.
func (k *keeper) query(ctx context.Context, address string) (Answer, error) {
	until, _ := ctx.Deadline()
	r, err := ntp.QueryWithOptions(address, ntp.QueryOptions{
		Timeout:       max(time.Until(until), time.Millisecond), // 0 would be the library's own 5 s
		GetSystemTime: k.Clock.Now,
	})
	if err != nil {
		return Answer{}, err
	}
	if err := r.Validate(); err != nil { // not synchronised itself, or asked too often
		return Answer{}, err
	}
	if shown := r.Timestamps.ServerXmit; shown.Before(k.Built) {
		return Answer{}, fmt.Errorf("it shows %s, which is before this program was built", shown.UTC().Format(time.DateTime))
	}
	return Answer{address, r.ClockOffset, r.RootDistance}, nil
}

// cause says why a server gave no time, without our own port. That is another one each time, and the
// same problem would be reported again and again.
func cause(server string, err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("%s: no name server gives its address", server)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return fmt.Errorf("%s: %w", server, err)
}
