package status

import (
	"io"
	"net/http"
)

// Operations are what an admin can do with a machine. Each is the function behind the endpoint of
// the same name. An error of a change means that the machine refuses the change.
type Operations struct {
	Status      func() Status
	Log         func() ([]byte, error)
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
}

// MachineHandler is the handler of the endpoint Machine. A node that is given this handler offers
// the operations in its versioned API too.
type MachineHandler struct {
	http.Handler
	Operations Operations
}
