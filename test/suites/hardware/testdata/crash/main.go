// Command crash is an image's first program whose node panics on the first boot, and then idles.
package main

import (
	"context"
	"io"
	"os"
	"syscall"

	"cairn/platform/appliance"
	"cairn/platform/appliance/settings"
	"cairn/platform/appliance/status"
)

func main() {
	appliance.Run(appliance.Program{
		Settings: func([]byte) (settings.Settings, error) { return settings.Settings{}, nil },
		Run: func(ctx context.Context, _ *status.Operations, _ []string, _, _ io.Writer) int {
			if os.Mkdir("/data/has-crashed", 0o700) == nil {
				syscall.Sync()
				go faultyComponent()
			}
			<-ctx.Done()
			return 0
		},
	})
}

func faultyComponent() { panic("the test's own bug") }
