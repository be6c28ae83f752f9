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
	pollTimeout   = 3 * time.Second // timeout for polling all NTP servers once, including DNS lookups
	serversMax    = 12
	addressesMax  = 4 // addresses used per server name; an NTP pool name resolves to this many
	rememberEvery = 10 * time.Minute
	ntpPort       = "123"
)

// publicServer is the default server. The NTP Pool's terms for vendors forbid its default names in
// an appliance (ntppool.org/vendors.html). The server must not smear leap seconds, because its
// answers are compared with those of local servers.
const publicServer = "time.cloudflare.com"

// Servers are names or addresses of NTP servers, each with or without a port.
type Servers struct {
	Set     []string // from the machine's settings; if not empty, no other servers are used
	Learned []string // from DHCP; used together with a public server
}

func (s Servers) names() []string {
	if len(s.Set) > 0 {
		return s.Set
	}
	return slices.Concat(s.Learned, []string{publicServer})
}

// Config configures Run.
type Config struct {
	Clock Clock
	// Built is this program's build time. A server that reports an earlier time is rejected.
	Built time.Time
	// File stores the time across restarts (see Remember). If it is empty, the time is not stored.
	File string
	// Servers returns the NTP servers to query. It is called before each poll.
	Servers func() Servers
	// Changed receives a value when the network changes. If the clock has never been set, Run then
	// polls the servers immediately. The channel may be nil.
	Changed <-chan struct{}
	// Report is called with a one-line summary of a poll, unless the summary repeats the previous
	// one.
	Report func(what string)
	// Peers returns the offsets to the cluster's nodes whose clocks are synchronised. It is called
	// when NTP provides no time, and may be nil.
	Peers func() []Sample
	// Requests delivers requests to set the clock manually. It may be nil.
	Requests <-chan Request
	// Synchronised is called whenever a source has set or confirmed the clock. It may be nil.
	Synchronised func(Source)
}

// Run keeps the clock synchronised until ctx is done.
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

// keeper is the state of Run. All its methods run on Run's goroutine.
type keeper struct {
	Config
	discipline Discipline
	reported   string
	following  Source // the time source used in the last poll, or ""
	verified   bool   // some source has set or confirmed the clock
}

func (k *keeper) report(what string) {
	if what != k.reported && k.Report != nil {
		k.Report(what)
	}
	k.reported = what
}

// round polls the servers once and corrects the clock.
func (k *keeper) round(ctx context.Context) {
	first := !k.discipline.Set()
	samples, errs := k.poll(ctx, k.Servers().names())
	if ctx.Err() != nil {
		return
	}
	best, wrong, ok := Agree(samples)
	if !ok {
		k.discipline.Failed()
		k.following = ""
		k.report(disagreement(samples, errs) + k.followPeers())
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
		k.report(fmt.Sprintf("%s reports that the clock is off by more than %v; waiting to see whether this persists", best.Server, slewMax))
		return
	}
	if err != nil {
		k.report(err.Error())
		return
	}
	what := fmt.Sprintf("the clock follows NTP (servers that agree: %d)", len(samples)-len(wrong))
	if len(wrong) > 0 {
		slices.Sort(wrong)
		what += "; ignoring these servers, which disagree: " + strings.Join(wrong, ", ")
	}
	k.report(what)
	k.confirm(NTP)
	if first {
		k.remember()
	}
}

// disagreement describes why polling the NTP servers yielded no time.
func disagreement(samples []Sample, errs []error) string {
	if len(samples) == 0 {
		return fmt.Sprintf("no NTP server provided the time: %v", errors.Join(errs...))
	}
	var texts []string
	for _, a := range samples {
		texts = append(texts, fmt.Sprintf("%s by %v", a.Server, a.Offset.Round(time.Second)))
	}
	slices.Sort(texts)
	return "NTP servers disagree on how far the clock is off: " + strings.Join(texts, ", ")
}

// remember saves the time to the file and, once NTP has set the clock, to the hardware clock.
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

// poll queries all servers concurrently.
func (k *keeper) poll(ctx context.Context, names []string) (samples []Sample, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var mu sync.Mutex // protects the variables samples, errs and polled; never held while blocking
	var all sync.WaitGroup
	polled := map[string]bool{}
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
				// Query each address only once, so that a server with several names does not count
				// twice toward the majority.
				skip := polled[address] || len(polled) >= serversMax
				polled[address] = true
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
					samples = append(samples, a)
				})
			}
		})
	}
	all.Wait()
	slices.SortFunc(samples, func(a, b Sample) int { return cmp.Compare(a.Server, b.Server) })
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return samples, errs
}

// lookup resolves a server name to host:port addresses.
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

// query sends one NTP request to a server.
func (k *keeper) query(ctx context.Context, address string) (Sample, error) {
	until, _ := ctx.Deadline()
	r, err := ntp.QueryWithOptions(address, ntp.QueryOptions{
		Timeout:       max(time.Until(until), time.Millisecond), // 0 would select the library's default of 5 s
		GetSystemTime: k.Clock.Now,
	})
	if err != nil {
		return Sample{}, err
	}
	if err := r.Validate(); err != nil { // the server is unsynchronised or rate-limits us
		return Sample{}, err
	}
	if shown := r.Timestamps.ServerXmit; shown.Before(k.Built) {
		return Sample{}, fmt.Errorf("the server reports %s, which is before this program was built", shown.UTC().Format(time.DateTime))
	}
	return Sample{address, r.ClockOffset, r.RootDistance}, nil
}

// cause describes why a server provided no time. It strips the local port from the error, because
// the port changes with each query and would make the same problem look new.
func cause(server string, err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return fmt.Errorf("%s: cannot resolve the name", server)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return fmt.Errorf("%s: %w", server, err)
}
