package fleetdir

import (
	"context"
	"maps"
	"slices"
	"strings"

	"cairn/engine/api/fleet"
	"cairn/engine/api/fleet/order"
)

// endorsedPrefix and the content of order.sig are the key of a record without meaning of its own.
const endorsedPrefix = "_endorsed/"

// Records are the newest values of order.SitesTopic by key. A site's file is a memo under SITE/KEY-ID,
// so a laptop with a retired key overwrites nothing that the new key has written.
type Records map[string][]byte

// Centre is what Sync knows of a centre.
type Centre struct {
	Records Records
	// Has reports whether a site has its topic there.
	Has func(site string) bool
}

// Exchange is the result of Sync.
type Exchange struct {
	// Adopted has the sites of which the centre knew more.
	Adopted []Adoption
	// Missing has what the caller must write to the centre.
	Missing Records
	// Untrusted has the sites that only other keys have signed, by public key.
	Untrusted map[string][]string
	// Revived has the removed sites that the centre still has.
	Revived []string
	// Absent has the enrolled sites that the centre lacks.
	Absent []string
	// Retired means that the spare has signed records, and so has replaced the order key.
	Retired bool
	// Endorsed means that the spare would recognize the order key's records.
	Endorsed bool
}

// Adoption is a site's file before and after Sync.
type Adoption struct{ Before, After Site }

// Record returns a site's file as the centre stores it.
func (d Dir) Record(signer *order.Signer, s Site) (Records, error) {
	keys, err := d.Keys()
	if err != nil {
		return nil, err
	}
	sealed, err := signer.SealMemo(s, keys)
	return Records{s.Name + "/" + order.KeyID(signer.Public()): sealed}, err
}

// Sync merges the centre's records into the directory, if the current keys have signed them.
//
// The previous order key may be stolen. So its records count only for sites that are otherwise unknown,
// and only once after a renewal, or if it is among the trusted keys of this call.
func (d Dir) Sync(ctx context.Context, signer *order.Signer, at Centre, trusted []string) (x Exchange, _ error) {
	keys, err := d.Keys()
	if err != nil {
		return x, err
	}
	own, foreign := at.Records.open(signer, keys)
	x = Exchange{Missing: Records{}, Untrusted: map[string][]string{}, Retired: at.Records.retires(signer, keys)}
	_, notRenewed := d.text(renewedFile)
	inherited := map[string]Site{}
	for _, m := range foreign {
		switch known, _ := d.load(m.Name); {
		case known.Enrolled() || known.Removals > 0 || own[m.Name].Name != "":
		case slices.Contains(trusted, m.author), notRenewed == nil && at.Records[endorsedPrefix+signer.Endorse(m.author)] != nil:
			inherited[m.Name] = m.Site
		case m.Enrolled():
			x.Untrusted[m.author] = append(x.Untrusted[m.author], m.Name)
		}
	}
	enrolled, err := d.Sites()
	removed, _ := d.list(removedSuffix) // the error is the same
	if err != nil {
		return x, err
	}
	maps.Copy(inherited, own)
	names := slices.AppendSeq(slices.Concat(enrolled, removed), maps.Keys(inherited))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		before, err := d.load(name)
		if err != nil {
			continue // a command that selects this site reports the file
		}
		s, err := d.adopt(ctx, &x, before, inherited[name])
		if err != nil {
			return x, err
		}
		wasRemoved := !s.Enrolled() && s.Removals > 0
		if wasRemoved && at.Has(name) {
			x.Revived = append(x.Revived, name)
		}
		if s.Enrolled() && !at.Has(name) {
			x.Absent = append(x.Absent, name)
		}
		if belongs := wasRemoved || (s.Enrolled() && at.Has(name)); belongs && encode(s) != encode(own[name]) {
			record, err := d.Record(signer, s)
			if err != nil {
				return x, err
			}
			maps.Copy(x.Missing, record)
		}
	}
	endorsement, err := d.endorsement(signer.Public())
	x.Endorsed = endorsement != ""
	if x.Endorsed && at.Records[endorsedPrefix+endorsement] == nil {
		x.Missing[endorsedPrefix+endorsement] = []byte("{}")
	}
	if err == nil && len(inherited)+len(enrolled) > 0 {
		err = d.remove(renewedFile)
	}
	return x, err
}

func (d Dir) adopt(ctx context.Context, x *Exchange, before, remote Site) (Site, error) {
	if remote.Name == "" || encode(before.Merge(remote)) == encode(before) {
		return before, nil
	}
	after, err := d.update(ctx, before.Name, func(s *Site) { *s = s.Merge(remote) })
	x.Adopted = append(x.Adopted, Adoption{before, after})
	return after, err
}

// memo is a site's file, and the key that has signed it.
type memo struct {
	Site
	author string
}

// Sites returns the files that the signer has written, by name.
func (r Records) Sites(signer *order.Signer) map[string]Site {
	own, _ := r.open(signer, []string{signer.Public()})
	return own
}

// open skips what it cannot read, since several owners may share a centre.
func (r Records) open(signer *order.Signer, keys []string) (own map[string]Site, foreign []memo) {
	own = map[string]Site{}
	for _, key := range slices.Sorted(maps.Keys(r)) {
		var s Site
		switch author, err := signer.OpenMemo(r[key], &s); {
		case err != nil || fleet.CheckName(s.Name) != nil || key != s.Name+"/"+order.KeyID(author):
		case slices.Contains(keys, author):
			own[s.Name] = s.Merge(own[s.Name])
		default:
			foreign = append(foreign, memo{s, author})
		}
	}
	return own, foreign
}

func (r Records) retires(signer *order.Signer, keys []string) bool {
	spare := keys[len(keys)-1]
	suffix := "/" + order.KeyID(spare)
	return spare != signer.Public() && slices.ContainsFunc(slices.Collect(maps.Keys(r)), func(key string) bool { return strings.HasSuffix(key, suffix) })
}
