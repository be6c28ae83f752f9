package kafkaimport

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth/acl"
	"cairn/engine/auth/quota"
	"cairn/engine/kafka/catalog"
	"cairn/engine/kafka/settings"
	"cairn/engine/storage/backup/archive"
)

// readListeners finds out whether any listener authenticates, although this client's may not.
func (x *Reading) readListeners(ctx context.Context) error {
	brokers, err := x.admin.ListBrokers(ctx)
	if err != nil {
		return err
	}
	for _, b := range brokers {
		x.addAddress(b.Host, b.Port)
	}
	described, err := x.admin.DescribeBrokerConfigs(ctx, brokers.NodeIDs()...)
	if err != nil {
		return fmt.Errorf("read the brokers' settings: %w", err)
	}
	var dynamic, mechanisms []string
	usesZooKeeper := false
	for _, broker := range described {
		values := map[string]string{}
		for _, c := range broker.Configs {
			values[c.Key] = text(c.Value)
			if isChangedDynamically(c) {
				dynamic = append(dynamic, c.Key)
			}
		}
		usesZooKeeper = usesZooKeeper || values["zookeeper.connect"] != ""
		listeners, _ := settings.ListenersOf(values) // a managed service may hide them
		for _, l := range listeners {
			x.protocols = append(x.protocols, l.Protocol)
			x.addAddress(l.AdvertisedHost, l.AdvertisedPort)
			if l.Login() {
				mechanisms = append(mechanisms, strings.Split(values["sasl.enabled.mechanisms"], ",")...)
			}
			x.needs.Logins = x.needs.Logins || l.Login() || (l.TLS() && l.For(values)["ssl.client.auth"] == "required")
		}
	}
	if usesZooKeeper && x.cfg.ZooKeeper == "" {
		x.Notes = append(x.Notes, "the znodes of other applications in Kafka's ZooKeeper move only with --kafka-zookeeper")
	}
	x.note("the copied topics keep their settings, but this cluster does not get these broker settings, which were changed while Kafka was running", dynamic)
	x.note("Kafka does not store the users of these SASL mechanisms, so they do not move",
		slices.DeleteFunc(mechanisms, func(m string) bool { return m == "" || strings.HasPrefix(m, "SCRAM") }))
	return nil
}

// isChangedDynamically reports whether a dynamic broker setting differs from the static value. Kafka 4
// stores the static min.insync.replicas as a dynamic setting by itself (KIP-966).
func isChangedDynamically(c kadm.Config) bool {
	isDynamic := func(s kmsg.ConfigSource) bool {
		return s == kmsg.ConfigSourceDynamicBrokerConfig || s == kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	static := slices.IndexFunc(c.Synonyms, func(s kadm.ConfigSynonym) bool { return !isDynamic(s.Source) }) // in the order of precedence
	return isDynamic(c.Source) && (static < 0 || c.Value == nil || text(c.Synonyms[static].Value) != *c.Value)
}

func (x *Reading) readACLs(ctx context.Context) error {
	req := &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	resp, err := req.RequestWith(ctx, x.client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the ACLs: %w", err)
	}
	// Redpanda responds even without authorization, which it enables together with SASL by default.
	if strings.HasPrefix(x.ClusterID, "redpanda.") && len(resp.Resources) == 0 && !x.needs.Logins {
		return nil
	}
	x.needs.ACLs = true
	x.note("Kafka does not reveal these settings, so copy them from server.properties", []string{"super.users", "allow.everyone.if.no.acl.found"})
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			b := acl.Binding{
				Type: acl.ResourceType(r.ResourceType), Pattern: acl.PatternType(r.ResourcePatternType), Name: r.ResourceName,
				Principal: a.Principal, Host: a.Host, Operation: acl.Operation(a.Operation), Permission: acl.Permission(a.PermissionType),
			}
			if fault := b.Fault(); fault != "" { // without a DENY, the others could allow too much
				x.refuse("cairn cannot store the ACL "+b.Key(), []string{fault})
			}
			x.manifest.State, x.ACLs = append(x.manifest.State, archive.Znode{Path: catalog.ACLPath(b)}), x.ACLs+1
		}
	}
	return nil
}

// supports reports whether the brokers serve an API.
func (x *Reading) supports(ctx context.Context, key kmsg.Key) (bool, error) {
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "cairn", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(ctx, x.client)
	return err == nil && slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() }), err
}

func (x *Reading) readQuotas(ctx context.Context) error {
	if ok, err := x.supports(ctx, kmsg.DescribeClientQuotas); !ok {
		x.Notes = append(x.Notes, "quotas do not move, because Kafka lists them only from version 2.6 on")
		return err
	}
	described, err := x.admin.DescribeClientQuotas(ctx, false, nil)
	if err != nil {
		return fmt.Errorf("read the quotas: %w", err)
	}
	var dropped []string
	for _, d := range described {
		entity, rates, known := quota.Entity{}, quota.Rates{}, true
		for _, c := range d.Entity {
			if part := entity.Part(c.Type); part != nil {
				*part = quota.Part{Is: true, Default: c.Name == nil, Name: text(c.Name)}
			} else {
				known = false
			}
		}
		for _, v := range d.Values {
			if kind, ok := quota.KindOf(v.Key); ok && known && errors.Join(entity.Check(), entity.CheckRate(kind, v.Value)) == nil {
				rates[kind] = v.Value
				if v.Key == "consumer_byte_rate" && slices.ContainsFunc(d.Entity, func(c kadm.ClientQuotaEntityComponent) bool { return c.Name == nil }) {
					x.note("Kafka's default quota may slow the import, unless you raise it for the client ID cairn-import", []string{fmt.Sprintf("%s=%.0f", v.Key, v.Value)})
				}
			} else {
				dropped = append(dropped, fmt.Sprint(v.Key, " of ", d.Entity))
			}
		}
		if len(rates) > 0 {
			x.manifest.State, x.Quotas = append(x.manifest.State, archive.Znode{Path: catalog.QuotaPath(entity), Data: catalog.EncodeQuotas(rates)}), x.Quotas+1
		}
	}
	x.note("cairn does not support these quotas", dropped)
	return nil
}
