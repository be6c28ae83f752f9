//go:build !linux

package files

import "errors"

func followLinks(string, inode, func(uint32) bool) error { return errors.ErrUnsupported }

func (*content) mayHaveWriter() bool { return true }
