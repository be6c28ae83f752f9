//go:build site

package site

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"cairn/test/harness"
	"cairn/test/site/ledger"
)

const (
	// The schema changes this often, so that faults hit registrations, and a restored site assigns
	// the IDs of the lost one to other schemas.
	readingsPerSchema = 6
	// After this many schemas the first one returns, so that the registry stops growing.
	schemaCount = 40
)

// registries are clients of the two schema registries.
type registries struct{ site, center *sr.Client }

// openRegistries starts the center's registry, and returns its URL behind the uplink's link. The
// center has a schema of its own, so each of the site's IDs means another schema there.
func (s *site) openRegistries() (url string) {
	direct, linked := harness.Address(s.t), harness.Address(s.t)
	s.center.Nodes[0].Configure(fmt.Sprintf("schema-registry-listen = %q\n", direct))
	s.center.Stop()
	s.center.Start()
	s.links["cloud"].forward(s.t, linked, direct)
	r := registries{s.newRegistryClient(s.Cluster, s.services.registryAddresses...), s.newRegistryClient(s.center, direct)}
	var siteID, centerID int
	harness.Eventually(s.t, "the first schemas", func() (err error) {
		if centerID, err = register(harness.Context(s.t), r.center, "prices-value", "euros"); err == nil {
			siteID, err = register(harness.Context(s.t), r.site, "avro-value", fieldOf(0))
		}
		return err
	})
	harness.Must(s.t, harness.Expect(siteID == centerID, "the schema IDs %d and %d do not collide", siteID, centerID))
	s.services.registries = r
	return "https://" + linked
}

func (s *site) newRegistryClient(c *harness.Cluster, addresses ...string) *sr.Client {
	var urls []string
	for _, address := range addresses {
		urls = append(urls, "https://"+address)
	}
	client, err := sr.NewClient(sr.URLs(urls...), sr.DialTLSConfig(c.TLS.Clone()), sr.BasicAuth(harness.Admin, harness.Password))
	harness.Must(s.t, err)
	return client
}

// registryOf returns the registry for the records that a client reads.
func (s *site) registryOf(client *kgo.Client) *sr.Client {
	if client == s.remote {
		return s.services.registries.center
	}
	return s.services.registries.site
}

// register registers a record with one field. Such schemas differ only in the field's name, so a
// wrong ID decodes without an error.
func register(ctx context.Context, registry *sr.Client, subject, field string) (id int, err error) {
	text := fmt.Sprintf(`{"type":"record","name":"Reading","fields":[{"name":%q,"type":"long","default":0}]}`, field)
	return registry.RegisterSchema(ctx, subject, sr.Schema{Schema: text}, -1, -1)
}

func fieldOf(n int) string { return fmt.Sprint("celsius", n/readingsPerSchema%schemaCount) }

// avroReadings returns a sender that registers its schemas as a serializer does.
func (p *producer) avroReadings(registry *sr.Client) sender {
	var registered string
	var header []byte
	return func(ctx context.Context, n int) (ledger.Entry, error) {
		field := fieldOf(n)
		e := ledger.Entry{ID: fmt.Sprint(map[string]int{field: n})}
		if field != registered {
			// The client has its own timeout, after which it tries the next node.
			id, err := register(context.WithoutCancel(ctx), registry, "avro-value", field)
			if err != nil {
				return e, err
			}
			registered, header = field, binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
		}
		return e, p.produce(ctx, &kgo.Record{Value: binary.AppendVarint(slices.Clone(header), int64(n))}) // Avro's encoding of a long
	}
}

// decodeAvro replaces the values with what they mean according to a registry.
func decodeAvro(ctx context.Context, registry *sr.Client, records []*kgo.Record) error {
	all, err := registry.AllSchemas(ctx)
	if err != nil {
		return fmt.Errorf("list the schemas: %w", err)
	}
	schemas := map[int]*avro.Schema{}
	for _, s := range all {
		if schemas[s.ID], err = avro.Parse(s.Schema.Schema); err != nil {
			return err
		}
	}
	for _, r := range records {
		id, body, err := new(sr.ConfluentHeader).DecodeID(r.Value)
		if err != nil || schemas[id] == nil {
			return fmt.Errorf("offset %d of %s has no known schema: %x", r.Offset, r.Topic, r.Value)
		}
		var fields map[string]any
		if rest, err := schemas[id].Decode(body, &fields); err != nil || len(rest) > 0 {
			return fmt.Errorf("offset %d of %s does not fit its schema: %x (%v)", r.Offset, r.Topic, r.Value, err)
		}
		r.Value = fmt.Append(nil, fields)
	}
	return nil
}
