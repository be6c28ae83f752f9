//go:build !linux

package relocate

import "errors"

// AsOwner needs Linux.
func AsOwner(_, _ string, _ func() error) error { return errors.ErrUnsupported }

// Fits needs Linux.
func Fits(_, _ string) error { return errors.ErrUnsupported }

// Copy needs Linux.
func Copy(_, _ string, _, _ int) error { return errors.ErrUnsupported }
