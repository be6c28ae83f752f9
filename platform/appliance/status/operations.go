package status

import (
	"io"
	"time"
)

// Operations are what an admin can do with a machine. Each is the function behind the endpoint of
// the same name. An error of a change means that the machine refuses the change.
type Operations struct {
	Status      func() Status
	Log         func() ([]byte, error)
	Licences    func(io.Writer) error
	Update      func(file io.Reader) error
	Settings    func() ([]byte, error)
	TrySettings func(file []byte) error
	Confirm     func() error
	Restart     func()
	Off         func()
	Time        func(TimeRequest) error
	Reset       func(Erasing) error
	Disks       func() (DiskList, error)
	Move        func(MoveRequest) error
	Encryption  *Encryption

	// AddPeer records the host:port of another node, and Peers returns those for the node to try.
	AddPeer func(address string) error
	Peers   func() []string
	// Admin returns the admin of the settings, or empty strings. Call it only before the node is ready.
	Admin func() (name, password string)
	// Network returns the addresses and time servers. TryNetwork changes them, as TrySettings does.
	Network    func() Network
	TryNetwork func(Network) error
	// AdminHash, if not empty, replaces the password of Admin.
	AdminHash string
	// Secure means that the node must enforce the security policy even before its cluster has one.
	Secure bool
	// SharedSettings returns the part of the settings that suits a further machine.
	SharedSettings func() (string, error)
	// SetClock only sets the clock. Time then also calls the function that was last given to OnTime,
	// unless that is nil.
	SetClock func(time.Time) error
	OnTime   func(confirm func() error)
	// OnReset sets the function that describes the node to Reset, or removes it with nil.
	OnReset func(describe func() Membership)
}

// Membership is what a factory reset must know about the machine's node.
type Membership struct {
	// Needed says why other members cannot do without the node, or is nil.
	Needed error
	// Members is the size of the cluster, or 0 if that is unknown.
	Members int
	// Secured means that the node enforces a security policy.
	Secured bool
	// Secret is the cluster's current join secret, or "".
	Secret string
}
