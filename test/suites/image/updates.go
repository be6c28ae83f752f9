package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cairn/platform/appliance/status"
	"cairn/test/image/machine"
)

// crashes has the kernel find no first program.
const crashes = "console=ttyS0,115200 panic=1 loglevel=6 gpt rootfstype=ramfs rdinit=/none"

// updates gives a flashed machine files that no machine may take, and then another version while clients
// work. Its disk is then looked at as it would have been, had the power failed while that was written.
func (s *suite) updates(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(s.rounds(20, 60))*time.Minute)
	defer cancel()
	f, err := s.fleet(ctx, dir, 1)
	if err != nil {
		return err
	}
	defer cut(f.machines)
	if err := f.admin.refusals(ctx, f.update, dir); err != nil {
		return err
	}
	m := f.machines[0]
	m.Disk().Record()
	if err := s.underLoad(ctx, f); err != nil {
		return err
	}
	if err := f.console(ctx); err != nil {
		return err
	}
	if err := m.Cut(nil); err != nil {
		return err
	}
	return s.interrupted(ctx, m, dir)
}

// rollout gives three machines another version while clients work, and then one that crashes.
func (s *suite) rollout(ctx context.Context, dir string) error {
	ctx, cancel := context.WithTimeout(ctx, 50*time.Minute)
	defer cancel()
	f, err := s.fleet(ctx, dir, 3)
	if err != nil {
		return err
	}
	defer cut(f.machines)
	if err := s.underLoad(ctx, f); err != nil {
		return err
	}
	return s.crash(ctx, dir, f.admin, f.machines)
}

// fleet is a cluster of flashed machines, who looks after them, and an update for them.
type fleet struct {
	machines []*machine.Machine
	admin    *admin
	update   string // the file from the script next, with its padded initramfs
}

func (s *suite) fleet(ctx context.Context, dir string, count int) (f fleet, err error) {
	settings, text, err := s.settings(ctx, dir, count)
	if err != nil {
		return f, err
	}
	f.update = filepath.Join(s.built, "next.update")
	if f.machines, err = s.machines(dir, count, open+text); err != nil {
		return f, err
	}
	if err = together(ctx, f.machines); err == nil {
		f.admin, err = s.admin(ctx, dir, settings, text, f.machines[0])
	}
	if err != nil {
		cut(f.machines)
	}
	return f, err
}

// underLoad updates machines while clients work.
func (s *suite) underLoad(ctx context.Context, f fleet) error {
	l, err := startLoad(ctx, f.machines, fewPartitions, updatePace)
	if err != nil {
		return err
	}
	defer l.close()
	l.session.SetPace(updatePace)
	out, err := s.command(ctx, "cairn", f.admin.flags("cluster", "update", f.update)...)
	if err != nil {
		return err
	}
	if reported := fmt.Sprintf("the cluster runs version next on %d node", len(f.machines)); !strings.Contains(string(out), reported) {
		return fmt.Errorf("cairn cluster update says %q, want %q", out, reported)
	}
	if err := l.rest(ctx); err != nil {
		return fmt.Errorf("after the update: %w", err)
	}
	records, _ := l.ledger.Totals()
	fmt.Printf("ok     %d machines have another version, and each of %d records and %d znodes that clients wrote meanwhile\n", len(f.machines), records, l.session.Znodes())
	return nil
}

// version makes an update whose kernel is told more than usual.
func (s *suite) version(ctx context.Context, dir, name string, more ...string) (string, error) {
	built := func(name string) string { return filepath.Join(s.built, name) }
	image, update := filepath.Join(dir, name+".img"), filepath.Join(dir, name+".update")
	_, err := s.command(ctx, "cairn-image", append([]string{
		"build", "--board", "amd64", "--version", name, "--cairn", built("cairn-amd64"), "--packages", built("packages"), "--trust", built("update.pub"), "--out", image,
	}, more...)...)
	if err == nil {
		_, err = s.command(ctx, "cairn-image", "bundle", "--key", built("update.key"), "--out", update, image)
	}
	return update, errors.Join(err, os.Remove(image))
}

// admin is who looks after machines from afar.
type admin struct {
	address  string // of the machine's HTTP port
	password string
	dir      string
	client   http.Client
}

func (s *suite) admin(ctx context.Context, dir, settings, text string, m *machine.Machine) (*admin, error) {
	found := adminPassword.FindStringSubmatch(text)
	if found == nil {
		return nil, errors.New("the settings have no password of an admin")
	}
	a := &admin{address: m.Address + ":9600", password: found[1], dir: dir}
	authority, err := s.command(ctx, "cairn", "cluster", "ca", "--secret-file", settings, "--node", m.Address)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, errors.New("the cluster's certificate is none")
	}
	a.client = http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	err = errors.Join(os.WriteFile(filepath.Join(dir, "ca.pem"), authority, 0o600), os.WriteFile(filepath.Join(dir, "admin"), []byte(a.password), 0o600))
	if err != nil {
		return nil, err
	}
	for { // the machine makes the admin once it serves
		if _, err = s.command(ctx, "cairn", a.flags("machine", "status")...); err == nil {
			return a, nil
		}
		select {
		case <-time.After(pollPace):
		case <-ctx.Done():
			return nil, fmt.Errorf("the admin cannot log in: %w", err)
		}
	}
}

// flags has one of cairn's commands ask the machine as the admin.
func (a *admin) flags(args ...string) []string {
	return append(args, "--http", a.address, "--user", "admin", "--password-file", filepath.Join(a.dir, "admin"), "--ca", filepath.Join(a.dir, "ca.pem"))
}

// refusals sends what a machine may not take.
func (a *admin) refusals(ctx context.Context, update, dir string) error {
	good, err := os.ReadFile(update)
	if err != nil {
		return err
	}
	changed := func(at int) []byte {
		b := bytes.Clone(good)
		b[at] ^= 1
		return b
	}
	manifest := bytes.Index(good, []byte(`"next"`))
	for what, c := range map[string]struct {
		body    []byte
		reports string
	}{
		"cut short":          {good[:1<<20], "truncated"},
		"with another end":   {changed(len(good) - 1), "corrupt"},
		"for another number": {changed(manifest + 1), "does not match"},
		"that is none":       {[]byte("hello"), "not a valid cairn update file"},
	} {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+a.address+"/api/v1/appliance/update", bytes.NewReader(c.body))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", status.UpdateType)
		r.SetBasicAuth("admin", a.password)
		response, err := a.client.Do(r)
		if err != nil {
			return fmt.Errorf("an update %s: %w", what, err)
		}
		reported, err := io.ReadAll(response.Body)
		_ = response.Body.Close() // it was only read
		if err != nil || response.StatusCode != http.StatusConflict || !strings.Contains(string(reported), c.reports) {
			return fmt.Errorf("an update %s: %s %s, %w", what, response.Status, reported, err)
		}
	}
	fmt.Println("ok     updates that are damaged, cut short or signed for something else are refused, and say why")
	return nil
}

// crash gives the machines a version that does not start. The first goes back by itself, and the others
// are never asked.
func (s *suite) crash(ctx context.Context, dir string, a *admin, machines []*machine.Machine) error {
	update, err := s.version(ctx, dir, "crashes", "--cmdline", crashes)
	if err != nil {
		return err
	}
	out, err := s.command(ctx, "cairn", a.flags("cluster", "update", update)...)
	if err == nil || !strings.Contains(err.Error(), "rolled back to version next") {
		return fmt.Errorf("a version that crashes: %s, %w", out, err)
	}
	for _, m := range machines {
		if err := serves(ctx, m); err != nil {
			return err
		}
	}
	fmt.Println("ok     a machine whose new version crashes goes back, and the update of the others stops")
	return nil
}

// interrupted looks at the disk of a machine as it would have been, had the power failed at random
// moments at which the system was written: it starts, whatever the moment.
func (s *suite) interrupted(ctx context.Context, m *machine.Machine, dir string) error {
	data, err := dataPartition(m.Disk())
	if err != nil {
		return err
	}
	moments := m.Disk().Written(data.Offset())
	if len(moments) == 0 {
		return errors.New("the update has written nothing to the system's partitions")
	}
	count := s.rounds(1, 50)
	for i := range count {
		moment := moments[s.random.IntN(len(moments))]
		if err := s.startAt(ctx, m, moment, filepath.Join(dir, fmt.Sprint("moment-", i+1)), s.random); err != nil {
			return fmt.Errorf("power lost at request %d of %d to the disk: %w", moment, m.Disk().Moment(), err)
		}
	}
	fmt.Printf("ok     after a power cut at %d random moments of an update, a version starts and serves\n", count)
	return nil
}

// startAt starts another machine with a disk as it was at a moment.
func (s *suite) startAt(ctx context.Context, of *machine.Machine, moment int, dir string, random *rand.Rand) error {
	then, err := of.Disk().At(moment, random)
	if err != nil {
		return err
	}
	m, err := machine.New(machine.Config{Board: "amd64", Memory: 256, Disk: then, Dir: dir, LAN: s.lan})
	if err != nil {
		return err
	}
	defer cut([]*machine.Machine{m})
	starting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := together(starting, []*machine.Machine{m}); err != nil {
		return err
	}
	return m.Cut(nil)
}
