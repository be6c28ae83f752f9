package kafkaserver

import (
	"cairn/engine/auth/acl"
	"cairn/engine/auth/quota"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeClientQuotas (48), versions 0 and 1: returns the quotas of the entities that match a
// filter (KIP-546, ClientQuotasImage.describe).

func (s *Server) handle48DescribeClientQuotas(r *request) {
	req := r.body.(*kmsg.DescribeClientQuotasRequest)
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	matches, fault := quotaFilter(req)
	switch {
	case !r.mayCluster(acl.DescribeConfigs):
		resp.ErrorCode, resp.Entries = kerr.ClusterAuthorizationFailed.Code, nil
	case fault != "":
		resp.ErrorCode, resp.ErrorMessage, resp.Entries = kerr.InvalidRequest.Code, &fault, nil
	default:
		for e, rates := range s.deps.Catalog.Current().Quotas.All() {
			if matches(e) {
				resp.Entries = append(resp.Entries, shownQuotas(e, rates))
			}
		}
	}
	r.respond(resp)
}

// entityTypes lists the components of a quota entity, in response order.
var entityTypes = []string{"user", "client-id", "ip"}

func shownQuotas(e quota.Entity, rates quota.Rates) kmsg.DescribeClientQuotasResponseEntry {
	out := kmsg.NewDescribeClientQuotasResponseEntry()
	for _, kind := range entityTypes {
		p := e.Part(kind)
		if !p.Is {
			continue
		}
		one := kmsg.NewDescribeClientQuotasResponseEntryEntity()
		if one.Type = kind; !p.Default {
			one.Name = &p.Name
		}
		out.Entity = append(out.Entity, one)
	}
	for kind, name := range quota.Names {
		if rate, ok := rates[quota.Kind(kind)]; ok {
			one := kmsg.NewDescribeClientQuotasResponseEntryValue()
			one.Key, one.Value = name, rate
			out.Values = append(out.Values, one)
		}
	}
	return out
}

// quotaFilter parses the request's filter. If the filter is invalid, fault is the error message.
func quotaFilter(req *kmsg.DescribeClientQuotasRequest) (matches func(quota.Entity) bool, fault string) {
	var wanted quota.Entity
	specified := map[string]bool{}
	for _, c := range req.Components {
		p := wanted.Part(c.EntityType)
		switch {
		case p == nil:
			return nil, "Unsupported entity type " + *shown(c.EntityType)
		case p.Is:
			return nil, "Entity type " + c.EntityType + " cannot appear more than once in the filter."
		case (c.MatchType == kmsg.QuotasMatchTypeExact) != (c.Match != nil) || c.MatchType < 0 || c.MatchType > 2:
			return nil, "Invalid filter component: the match type is unknown, or inconsistent with the match value."
		}
		switch c.MatchType {
		case kmsg.QuotasMatchTypeExact:
			*p = quota.Named(*c.Match)
		case kmsg.QuotasMatchTypeDefault:
			*p = quota.Default
		default:
			p.Is, specified[c.EntityType] = true, true
		}
	}
	if wanted.IP.Is && (wanted.User.Is || wanted.Client.Is) {
		return nil, "IP filter component should not be used with user or clientId filter component."
	}
	return func(e quota.Entity) bool {
		for _, kind := range entityTypes {
			want, is := wanted.Part(kind), e.Part(kind)
			if want.Is && (!is.Is || !specified[kind] && *want != *is) || !want.Is && is.Is && req.Strict {
				return false
			}
		}
		return true
	}, ""
}
