package appliance

import (
	"log/slog"

	"cairn/platform/host"
)

// publish replaces what `cairn doctor` shows of one source of problems.
func publish(log *slog.Logger, source string, problems []host.Problem) {
	if err := host.This.SetProblems(source, problems); err != nil {
		log.Error("cannot pass a problem of the machine to the node", "error", err)
	}
}

// warnOf logs problems and publishes them.
func warnOf(log *slog.Logger, source string, problems []host.Problem) {
	for _, p := range problems {
		log.Warn(p.Text)
	}
	publish(log, source, problems)
}
