package kafkaapi

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"cairn/engine/auth/quota"
	"cairn/engine/kafka/kafkaadmin"
	"cairn/engine/servicekit/route"
)

// defaultEntity is the name of the quota for clients that have none of their own.
const defaultEntity = "*"

// QuotaEntity says whom a quota applies to: a user, a client ID, both, or an IP address.
type QuotaEntity struct {
	User     string `json:"user,omitempty" query:"user" maxLength:"1000" doc:"A user, or * for the default."`
	ClientID string `json:"client_id,omitempty" query:"client_id" maxLength:"1000" doc:"A client ID, or * for the default."`
	IP       string `json:"ip,omitempty" query:"ip" maxLength:"255" doc:"An IP address, or * for the default."`
}

// Quota is the limits of an entity.
type Quota struct {
	QuotaEntity
	Limits map[string]float64 `json:"limits" doc:"By name, such as producer_byte_rate."`
}

func listQuotas(ctx context.Context, client *kgo.Client, in *struct{ route.PageRequest }) (route.Page[Quota], error) {
	all, err := describeQuotas(ctx, client)
	if err != nil {
		return route.Page[Quota]{}, err
	}
	return route.Paginate(in.PageRequest, all, func(q Quota) string { return q.IP + "\x00" + q.User + "\x00" + q.ClientID })
}

func describeQuotas(ctx context.Context, client *kgo.Client) ([]Quota, error) {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("list quotas: %w", err)
	}
	var all []Quota
	for _, e := range resp.Entries {
		names := map[string]string{}
		for _, part := range e.Entity {
			if names[part.Type] = defaultEntity; part.Name != nil {
				names[part.Type] = *part.Name
			}
		}
		q := Quota{QuotaEntity{names["user"], names["client-id"], names["ip"]}, map[string]float64{}}
		for _, v := range e.Values {
			q.Limits[v.Key] = v.Value
		}
		all = append(all, q)
	}
	return all, failure(resp.ErrorCode, resp.ErrorMessage, "list quotas")
}

// QuotaChange changes some limits of an entity, and leaves the others as they are.
type QuotaChange struct {
	QuotaEntity
	Set   map[string]float64 `json:"set,omitempty" doc:"Limits by name: producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, or connection_creation_rate for an IP address."`
	Unset []string           `json:"unset,omitempty"`
}

func changeQuota(ctx context.Context, client *kgo.Client, in *struct{ Body QuotaChange }) (route.None, error) {
	change := in.Body
	entry, err := change.entry()
	if err != nil {
		return route.None{}, err
	}
	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: change.Set[name]})
	}
	for _, name := range change.Unset {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Remove: true})
	}
	if len(entry.Ops) == 0 {
		return route.None{}, route.Invalid("nothing to change: give set or unset")
	}
	for _, op := range entry.Ops {
		if _, known := quota.KindOf(op.Key); !known {
			return route.None{}, route.Invalid("unknown quota %q; the quotas are %v", op.Key, quota.Names)
		}
	}
	return route.None{}, failed(kafkaadmin.AlterQuota(ctx, client, entry), "change quotas")
}

func (e QuotaEntity) entry() (entry kmsg.AlterClientQuotasRequestEntry, err error) {
	for _, part := range [][2]string{{"user", e.User}, {"client-id", e.ClientID}, {"ip", e.IP}} {
		switch part[1] {
		case "":
		case defaultEntity:
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part[0]})
		default:
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: part[0], Name: &part[1]})
		}
	}
	if len(entry.Entity) == 0 {
		err = route.Invalid("give a user, a client_id, both, or an ip")
	}
	return entry, err
}

func deleteQuota(ctx context.Context, client *kgo.Client, in *QuotaEntity) (route.None, error) {
	if _, err := in.entry(); err != nil {
		return route.None{}, err
	}
	all, err := describeQuotas(ctx, client)
	if err != nil {
		return route.None{}, err
	}
	i := slices.IndexFunc(all, func(q Quota) bool { return q.QuotaEntity == *in })
	if i < 0 {
		return route.None{}, route.Errorf(http.StatusNotFound, "quota_not_found", "no quota is set for exactly this user, client ID and IP address")
	}
	return changeQuota(ctx, client, &struct{ Body QuotaChange }{QuotaChange{QuotaEntity: *in, Unset: slices.Collect(maps.Keys(all[i].Limits))}})
}
