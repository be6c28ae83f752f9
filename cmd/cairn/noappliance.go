//go:build !appliance

package main

import (
	"context"
	"io"
)

// runAsInit does nothing in the regular binary; see appliance.go.
func runAsInit(func(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) int) {}
