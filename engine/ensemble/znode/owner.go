package znode

// ZooKeeper encodes a znode's type in its 64-bit ephemeralOwner field. This tree stores the type
// separately from the owner, so that a configuration change cannot alter a znode's type. The packed
// form is used only to import and export ZooKeeper's snapshots and transaction logs.

// OwnerKind is the znode type encoded in a packed ephemeralOwner (ZooKeeper's EphemeralType).
type OwnerKind int

// The znode types that ZooKeeper's ephemeralOwner field can encode.
const (
	OwnerVoid      OwnerKind = iota // a persistent znode
	OwnerSession                    // an ephemeral; the value is its session id
	OwnerContainer                  // a container
	OwnerTTL                        // a TTL znode
	OwnerInvalid                    // an extended type that ZooKeeper 3.9.5 does not define
)

const (
	// ContainerOwner is the ephemeralOwner value with which ZooKeeper marks a container.
	ContainerOwner = -1 << 63

	extendedMask = uint64(0xff) << 56
	extendedType = uint64(0xffff) << 40
)

// DecodeOwner decodes an ephemeralOwner value as ZooKeeper does with the given values of
// zookeeper.extendedTypesEnabled and zookeeper.emulate353TTLNodes. The ttlMs result is set only for
// OwnerTTL. ZooKeeper 3.5.3 marked TTL znodes only by the sign bit, so with emulate353 every
// negative value other than ContainerOwner is a TTL znode, with the TTL in the low 40 bits.
func DecodeOwner(owner int64, extended, emulate353 bool) (kind OwnerKind, ttlMs int64) {
	switch {
	case owner == 0:
		return OwnerVoid, 0
	case owner == ContainerOwner:
		return OwnerContainer, 0
	case !extended || owner > 0:
		return OwnerSession, 0
	case emulate353:
		return OwnerTTL, owner & ttlMax
	case uint64(owner)&extendedMask != extendedMask:
		return OwnerSession, 0
	case uint64(owner)&extendedType != 0:
		return OwnerInvalid, 0
	}
	return OwnerTTL, owner & ttlMax
}

// EncodeTTL encodes a TTL as an ephemeralOwner value, in the format that ZooKeeper has written
// since 3.5.4, even when it emulates 3.5.3. The TTL must be positive and fit in 40 bits.
func EncodeTTL(ttlMs int64) int64 { return int64(extendedMask | uint64(ttlMs)) }
