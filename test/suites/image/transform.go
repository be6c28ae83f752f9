package main

import (
	"context"
	"fmt"

	"cairn/test/clients"
)

// transform runs a transform on a machine of 256 MB, where cairn is the first process. One record
// exhausts the child's memory, and another one its time.
func transform(ctx context.Context, shell func(script, want string) error) error {
	err := shell(`cairn topic create in; cairn produce in 1 1500000000 0 2
cairn transform create repeat --from in --to out --jq 'if . == 0 then last(repeat(1)) else "x" * . end'`, "Created transform")
	if err == nil {
		err = clients.Until(ctx, func() error { return shell("cairn transform list | tr -s ' '", "repeat in out RUNNING 0 2 2") })
	}
	if err == nil {
		fmt.Println("ok     a transform runs, and the limits of its child process hold")
	}
	return err
}
