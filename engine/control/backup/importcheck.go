package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path"
	"slices"
	"strconv"

	"cairn/engine/api"
	"cairn/engine/auth"
	"cairn/engine/base/plural"
	"cairn/engine/control/accounts"
	"cairn/engine/control/backup/ownstate"
	"cairn/engine/ensemble/jute"
	"cairn/engine/ensemble/znode"
	"cairn/engine/kafka/catalog"
	"cairn/engine/storage/backup/archive"
)

// Protection says whether a cluster authenticates Kafka clients, and whether it enforces ACLs.
type Protection struct {
	Logins bool
	ACLs   bool
	// Protocols are the security protocols of Kafka that clients on other machines can use.
	Protocols []string
}

// CheckImport checks a manifest, and describes the import that the cluster has begun. It changes nothing.
func (s *Service) CheckImport(ctx context.Context, body io.Reader, o ImportOptions) (check api.ImportCheck, _ error) {
	err := s.importStep(o, func(r *restore) error {
		if err := r.checkImport(ctx, body); err != nil {
			return err
		}
		m, limit := r.in.Manifest, capacityOf(r.brokers.Catalog(), &r.cfg.Limits).batchBytesMax()
		check = api.ImportCheck{
			Notes: slices.Concat([]string{}, r.notes, r.replacedNotes(), r.plan.expiryNotes(m, r.now())), Unknown: r.plan.largeBatchNotes(m, limit),
			BatchBytesMax: api.Int64(limit), Protocols: append([]string{}, r.deps.Kafka.Protection().Protocols...), Topics: []api.ImportedTopic{},
			Advertised: advertisedAddresses(r.brokers.Catalog()),
		}
		record, err := r.readImport()
		if err != nil || !record.unfinished {
			return err
		}
		check.Unfinished = &record.ImportProgress
		copies, err := r.readCopies(ctx)
		for _, name := range slices.Sorted(maps.Keys(copies)) {
			check.Topics = append(check.Topics, api.ImportedTopic{Name: name, ID: copies[name].id})
		}
		return err
	})
	return check, err
}

// advertisedAddresses omits the listeners that advertise the address to which a client has connected.
func advertisedAddresses(s *catalog.Snapshot) []string {
	addresses := []string{}
	for b := range s.Brokers() {
		for _, e := range b.Endpoints {
			if e.Host != "" {
				addresses = append(addresses, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			}
		}
	}
	return addresses
}

// checkImport adds the rules for an import to those of a restore.
func (r *restore) checkImport(ctx context.Context, body io.Reader) error {
	if err := errors.Join(r.checkProtection(), r.check(ctx, body), r.checkImportedTree()); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	record, err := r.readImport()
	if id := r.in.Manifest.Header.ClusterID; record.unfinished && record.ClusterID != id {
		return fmt.Errorf("this cluster has an unfinished copy of Kafka cluster %.100q, but the source is cluster %.100q: "+
			"check the address, or discard the copy with `cairn restore --cancel`", record.ClusterID, id)
	}
	return err
}

// checkProtection refuses an import that would expose the records.
func (r *restore) checkProtection() error {
	var lacks string
	switch needs, has := r.imports.Needs, r.deps.Kafka.Protection(); {
	case needs.Logins && !has.Logins:
		lacks = "requires a login"
	case needs.ACLs && !has.ACLs:
		lacks = "enforces ACLs"
	default:
		return nil
	}
	return fmt.Errorf("the source %s, but this cluster does not: first run `cairn security enable` or start the nodes with Kafka's security settings, "+
		"or pass --allow-unprotected", lacks)
}

// checkImportedTree refuses znodes that would replace those of this cluster's clients.
func (r *restore) checkImportedTree() error {
	if r.imports.TreeBytes == 0 {
		return nil
	}
	var roots []string
	err := r.deps.Store.View(func(t *znode.Tree) {
		if markerZxid(t) != 0 && t.Restored() != 0 {
			return // they are from the interrupted import
		}
		t.Walk("/", func(p string, _ []byte, _ jute.Stat) bool {
			if path.Dir(p) == "/" && !slices.Contains([]string{"/", "/zookeeper", znode.PathCairn}, p) {
				roots = append(roots, p)
			}
			return true
		})
	})
	if len(roots) > 0 {
		return fmt.Errorf("the source's znodes would replace those of this cluster (%s): use a new cluster, or delete them with `cairn zk rm`", plural.List(roots))
	}
	return err
}

// keepOwnState removes from an import the users that this cluster has, who would lose their roles.
// It adds the cluster's ACLs, quotas and group settings, which a restore would otherwise delete.
func (r *restore) keepOwnState() (notes []string, _ error) {
	current, err := ownstate.Read(r.deps.Store)
	m, own, imported := r.in.Manifest, map[string][]byte{}, map[string]bool{}
	for _, z := range current {
		own[z.Path] = z.Data
	}
	m.State = slices.DeleteFunc(m.State, func(z archive.Znode) bool {
		imported[z.Path] = true
		exists := path.Dir(z.Path) == accounts.UsersPath && own[z.Path] != nil && !auth.IsGenerated(own[z.Path])
		if exists {
			notes = append(notes, fmt.Sprintf("user %q exists in this cluster, and keeps its password here", path.Base(z.Path)))
		}
		return exists
	})
	for _, z := range current {
		if ownstate.IsReplaced(z.Path) && !imported[z.Path] {
			m.State = append(m.State, z)
		}
	}
	return notes, err
}

// replacedNotes names the empty topics that give way to the source's.
func (r *restore) replacedNotes() []string {
	var names []string
	for _, t := range r.replaced {
		names = append(names, t.Name)
	}
	if names == nil {
		return nil
	}
	return []string{nameTopics(names) + ": Kafka's partitions and settings replace those of this cluster's empty topic"}
}

// largeBatchNotes names the topics that may have a batch above the limit. Only a copy reads them all.
func (p *plan) largeBatchNotes(m *archive.Manifest, limit int64) []string {
	var names []string
	for i := range p.topics {
		t := &p.topics[i]
		if int64(p.settings.Topic(t.settings).MaxMessageBytes) > limit && hasRecords(&m.Topics[i]) {
			names = append(names, t.name)
		}
	}
	if names == nil {
		return []string{}
	}
	return []string{fmt.Sprintf("%s: max.message.bytes allows larger record batches than the %d bytes that the smallest node accepts, "+
		"and such a batch would stop the copy; %s", nameTopics(names), limit, moreMemory)}
}
