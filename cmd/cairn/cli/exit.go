package cli

import "fmt"

// Exit codes that scripts can rely on.
const (
	ExitOK      = 0
	ExitFailed  = 1 // the operation failed
	ExitUsage   = 2 // invalid command line
	ExitUnready = 3 // no server is reachable or ready
)

// ExitError is an error with a specific exit code.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }

func (e *ExitError) Unwrap() error { return e.Err }

// Usage returns an error for an invalid command line.
func Usage(format string, args ...any) error {
	return &ExitError{ExitUsage, fmt.Errorf(format, args...)}
}
