package fleetsim

import (
	"fmt"
	"slices"
	"strings"
)

// shopFile is the site file of all shops. Its version is the retention in days.
const shopFile = `
[topic.sales]
partitions = 1
retention.ms = '%dd'
[connector.web]
type = 'http-sink'
topics = 'sales'
url = %q
[connector.centre]
type = 'uplink'
topics = 'sales'
site = '${site}'
compression.type = 'none' # a finalizer would close a zstd decoder from outside its bubble
bootstrap.servers = %q
security.protocol = 'SASL_SSL'
ssl.truststore.certificates = %q
sasl.mechanism = 'SCRAM-SHA-512'
sasl.username = '${site}'
sasl.password = %q
`

const firstVersion = 100

// shop is a site that sends its sales to the centre exactly once, and to a webhook at least once.
// It has the ledger of those records.
type shop struct {
	*cluster
	centre *cluster
	web    *webhook

	sold []string // all acknowledged records, in order
	kept []string // those that no restore of the shop has lost
}

func (l *laptop) addShop(name string, nodes int, flags ...string) *shop {
	s := &shop{cluster: l.addSite(name, nodes, flags...), centre: l.centre, web: l.w.startWebhook()}
	l.run("user", "create", name, "--password-file", l.login["password-file"])
	l.run("topic", "create", s.centreTopic(), "--partitions", "1", "--config", "retention.ms=-1")
	l.run("acl", "allow", name, "read", "write", "describe-configs", "--topic", s.centreTopic())
	l.run(l.push(s.file(firstVersion), name)...)
	return s
}

func (s *shop) centreTopic() string { return s.name + ".sales" }

func (s *shop) file(version int) string {
	return fmt.Sprintf(shopFile, version, s.web.url, s.centre.kafka(), s.centre.ca, password)
}

// sell produces records with new values, which sort in the order of their creation.
func (s *shop) sell(count int) {
	var values []string
	for i := range count {
		values = append(values, fmt.Sprintf("sale%04d", len(s.sold)+i))
	}
	s.run(append([]string{"produce", "sales"}, values...)...)
	s.w.note("%s has sold %v", s.name, values)
	s.sold, s.kept = append(s.sold, values...), append(s.kept, values...)
}

// checkRecords waits until the shop's records have arrived, and compares all copies with the ledger.
// The centre may also have records that the shop has lost.
func (s *shop) checkRecords() {
	s.w.Helper()
	local, err := s.consume("sales")
	s.w.must(err, expect(slices.Equal(local, s.kept), "%s has %v, want %v", s.name, local, s.kept))
	var central []string
	s.w.eventually("the centre has the records of "+s.name, func() error {
		if central, err = s.centre.consume(s.centreTopic()); err != nil {
			return err
		}
		return contains(strings.Join(central, " "), s.kept...)
	})
	want := slices.DeleteFunc(slices.Clone(s.sold), func(value string) bool { return !slices.Contains(central, value) })
	s.w.must(expect(slices.Equal(central, want), "the centre has repeated or reordered records of %s: %v", s.name, central))
	s.w.eventually("the webhook has the records of "+s.name, func() error { return contains(strings.Join(s.web.received(), " "), s.kept...) })
}
