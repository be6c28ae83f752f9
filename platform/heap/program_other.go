//go:build !linux

package heap

import "errors"

func releaseProgram() error { return errors.ErrUnsupported }

// FitProgram has an effect only on Linux.
func FitProgram(uint64) error { return nil }
