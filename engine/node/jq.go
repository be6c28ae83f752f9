package node

import (
	"errors"

	"cairn/engine/format/recordfmt"
	"cairn/engine/servicekit/offer"
	"cairn/engine/servicekit/service"
	"cairn/engine/services"
)

// CompileJQ compiles an expression as a transform's jq step does. The program runs in the calling
// process, without limits on its time and memory. An error completes "the expression …".
func CompileJQ(expr string) (recordfmt.Program, error) {
	compile := offer.Find[service.CompileJQ](services.Offers(services.List()))
	if compile == nil {
		return nil, errors.New("cannot run, because this build has no transforms")
	}
	return compile(expr)
}
