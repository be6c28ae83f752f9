package controller

// The maximum number of ACLs, and of entities with quotas, in a cluster.
const (
	ACLsMax   = aclsMax
	QuotasMax = quotasMax
)
