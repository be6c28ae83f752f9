package controller

// The most ACLs, and entities with quotas, that a cluster may have.
const (
	ACLsMax   = aclsMax
	QuotasMax = quotasMax
)
