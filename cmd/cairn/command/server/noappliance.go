//go:build !appliance

package server

import (
	"context"
	"io"
)

// RunAsInit does nothing in the regular binary; see appliance.go.
func RunAsInit(func(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int) {}
