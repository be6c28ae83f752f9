//go:build !linux

package heap

import "errors"

func releaseProgram() error { return errors.ErrUnsupported }

func mappedBytes() int64 { return 0 }
