package acl

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"
)

// The enumerations of an ACL, with Kafka's numeric codes. In each, 0 is UNKNOWN and 1 is ANY, which
// is valid only in filters.
type (
	// ResourceType is the type of resource that an ACL applies to.
	ResourceType int8
	// PatternType determines how an ACL's name is matched against resource names.
	PatternType int8
	// Operation is an action that a client performs on a resource.
	Operation int8
	// Permission determines whether an ACL allows or denies its operation.
	Permission int8
)

// The resource types.
const (
	AnyType ResourceType = iota + 1
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	UserResource
)

// The pattern types. Match is valid only in filters: it selects every pattern that applies to a
// resource name.
const (
	AnyPattern PatternType = iota + 1
	Match
	Literal
	Prefixed
)

// The operations.
const (
	AnyOperation Operation = iota + 1
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// The permissions.
const (
	AnyPermission Permission = iota + 1
	Deny
	Allow
)

// The names of Kafka's enum constants, indexed by code.
var (
	typeWords       = []string{"UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}
	patternWords    = []string{"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"}
	operationWords  = []string{"UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT"}
	permissionWords = []string{"UNKNOWN", "ANY", "DENY", "ALLOW"}
)

func (t ResourceType) String() string { return word(typeWords, t) }
func (p PatternType) String() string  { return word(patternWords, p) }
func (o Operation) String() string    { return word(operationWords, o) }
func (p Permission) String() string   { return word(permissionWords, p) }

func word[K ~int8](words []string, k K) string {
	if !known(words, k) {
		k = 0
	}
	return words[k]
}

func known[K ~int8](words []string, k K) bool { return 0 < k && int(k) < len(words) }

// concrete reports whether k is valid in an ACL, that is, neither UNKNOWN nor ANY.
func concrete[K ~int8](words []string, k K) bool { return k > 1 && known(words, k) }

const (
	// Wildcard matches any resource name, host or user.
	Wildcard = "*"
	// ClusterName is the only valid name of the cluster resource.
	ClusterName = "kafka-cluster"
	// UserPrefix is the prefix of every user principal.
	UserPrefix = "User:"
	// Anonymous is the principal of an unauthenticated client.
	Anonymous = UserPrefix + "ANONYMOUS"
	// textMax is the maximum combined size in bytes of an ACL's resource name, principal and host.
	// The limit exists because these strings become part of the name of the ACL's znode.
	textMax = 1000
)

// Binding is one ACL: it allows or denies an operation to a principal on a host.
type Binding struct {
	Type       ResourceType `json:"Type"`
	Pattern    PatternType  `json:"Pattern"`
	Name       string       `json:"Name"`
	Principal  string       `json:"Principal"`
	Host       string       `json:"Host"`
	Operation  Operation    `json:"Operation"`
	Permission Permission   `json:"Permission"`
}

// Fault returns the reason why the ACL is invalid, or "" if it is valid. The checks and messages
// follow Kafka (AclApis.handleCreateAcls, AclControlManager.validateNewAcl). cairn adds two checks:
// the names must be UTF-8, and must not be too long.
func (b Binding) Fault() string {
	switch {
	case b.Type == Cluster && b.Name != ClusterName:
		return "The only valid name for the CLUSTER resource is " + ClusterName
	case b.Name == "":
		return "Invalid empty resource name"
	case !concrete(typeWords, b.Type):
		return "Invalid resourceType " + b.Type.String()
	case b.Pattern != Literal && b.Pattern != Prefixed:
		return "Invalid patternType " + b.Pattern.String()
	case !concrete(operationWords, b.Operation):
		return "Invalid operation " + b.Operation.String()
	case !concrete(permissionWords, b.Permission):
		return "Invalid permissionType " + b.Permission.String()
	case !strings.Contains(b.Principal, ":"):
		return "Could not parse principal from `" + b.Principal + "` (no colon is present separating the principal type from the principal name)"
	case !utf8.ValidString(b.Name + b.Principal + b.Host):
		return "The names in an ACL must be UTF-8."
	case len(b.Name)+len(b.Principal)+len(b.Host) > textMax:
		return fmt.Sprintf("The resource name, principal and host of an ACL must not exceed %d bytes in total.", textMax)
	}
	return ""
}

// Key encodes the ACL as a string without slashes, such as
// TOPIC,LITERAL,orders,User:anna,%2A,READ,ALLOW. It is the name of the ACL's znode.
func (b Binding) Key() string {
	return strings.Join([]string{
		b.Type.String(), b.Pattern.String(), url.PathEscape(b.Name), url.PathEscape(b.Principal), url.PathEscape(b.Host), b.Operation.String(), b.Permission.String(),
	}, ",")
}

// ParseKey parses the result of Binding.Key.
func ParseKey(key string) (Binding, error) {
	f := strings.Split(key, ",")
	if len(f) != 7 {
		return Binding{}, fmt.Errorf("invalid ACL %q: want 7 comma-separated fields", key)
	}
	b := Binding{
		Type: ResourceType(slices.Index(typeWords, f[0])), Pattern: PatternType(slices.Index(patternWords, f[1])),
		Operation: Operation(slices.Index(operationWords, f[5])), Permission: Permission(slices.Index(permissionWords, f[6])),
	}
	var errs [3]error
	b.Name, errs[0] = url.PathUnescape(f[2])
	b.Principal, errs[1] = url.PathUnescape(f[3])
	b.Host, errs[2] = url.PathUnescape(f[4])
	if err := errors.Join(errs[:]...); err != nil {
		return Binding{}, fmt.Errorf("invalid ACL %q: %w", key, err)
	}
	if fault := b.Fault(); fault != "" {
		return Binding{}, fmt.Errorf("invalid ACL %q: %s", key, fault)
	}
	if b.Key() != key { // a second encoding would allow two znodes for one ACL
		return Binding{}, fmt.Errorf("invalid ACL %q: the canonical encoding is %q", key, b.Key())
	}
	return b, nil
}

// Filter selects ACLs. A nil Name, Principal or Host matches any value.
type Filter struct {
	Type       ResourceType `json:"Type"`
	Pattern    PatternType  `json:"Pattern"`
	Name       *string      `json:"Name"`
	Principal  *string      `json:"Principal"`
	Host       *string      `json:"Host"`
	Operation  Operation    `json:"Operation"`
	Permission Permission   `json:"Permission"`
}

// Fault returns Kafka's error message if the filter has an unknown enum value
// (AclControlManager.validateFilter), or "" if the filter is valid.
func (f Filter) Fault() string {
	switch {
	case !known(typeWords, f.Type) || !known(patternWords, f.Pattern):
		return "Unknown patternFilter."
	case !known(operationWords, f.Operation) || !known(permissionWords, f.Permission):
		return "Unknown entryFilter."
	}
	return ""
}

// Matches reports whether the filter selects an ACL (ResourcePatternFilter,
// AccessControlEntryFilter).
func (f Filter) Matches(b Binding) bool {
	return f.matchesPattern(b.Type, b.Pattern, b.Name) && f.matchesClient(b.Principal, b.Host) &&
		(f.Operation == AnyOperation || f.Operation == b.Operation) &&
		(f.Permission == AnyPermission || f.Permission == b.Permission)
}

func (f Filter) matchesClient(principal, host string) bool {
	return (f.Principal == nil || *f.Principal == principal) && (f.Host == nil || *f.Host == host)
}

func (f Filter) matchesPattern(t ResourceType, p PatternType, name string) bool {
	switch {
	case f.Type != AnyType && f.Type != t, f.Pattern != AnyPattern && f.Pattern != Match && f.Pattern != p:
		return false
	case f.Name == nil:
		return true
	case f.Pattern != Match:
		return *f.Name == name
	case p == Prefixed:
		return strings.HasPrefix(*f.Name, name)
	}
	return *f.Name == name || name == Wildcard
}
