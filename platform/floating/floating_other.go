//go:build !linux

package floating

import (
	"errors"
	"net/netip"
	"os"
)

// Locate needs Linux.
func Locate(netip.Addr) (Address, error) { return Address{}, errors.ErrUnsupported }

func (Address) withSocket(func(*os.File) error) error { return errors.ErrUnsupported }
