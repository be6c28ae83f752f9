package subjects

import (
	"errors"
	"fmt"
	"net/http"

	"cairn/engine/servicekit/lookup"
)

// Code is an error_code of the REST API. Its first three digits are the HTTP status.
type Code int32

// The codes.
const (
	Forbidden          Code = 40301
	SubjectNotFound    Code = 40401
	VersionNotFound    Code = 40402
	SchemaNotFound     Code = 40403
	SubjectDeleted     Code = 40404
	SubjectNotDeleted  Code = 40405
	VersionDeleted     Code = 40406
	VersionNotDeleted  Code = 40407
	LevelNotConfigured Code = 40408
	Incompatible       Code = 40901
	InvalidSchema      Code = 42201
	InvalidVersion     Code = 42202
	InvalidLevel       Code = 42203
	InvalidMode        Code = 42204
	NotPermitted       Code = 42205
	Referenced         Code = 42206
	InvalidSubject     Code = 42208
	Unavailable        Code = 50301
)

// Status returns the HTTP status.
func (c Code) Status() int { return int(c / 100) }

// Errorf returns an *Error.
func (c Code) Errorf(format string, args ...any) error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Error is a refusal. Some clients match the usual messages, so those keep their usual form.
type Error struct {
	Code    Code
	Message string
	// Referrer is set with the code Referenced.
	Referrer *Version
}

func (e *Error) Error() string { return e.Message }

// Is makes every error with the status 404 a lookup.ErrNotFound, and any other below 500 a
// lookup.ErrRefused.
func (e *Error) Is(target error) bool {
	if e.Code.Status() == http.StatusNotFound {
		return target == lookup.ErrNotFound
	}
	return target == lookup.ErrRefused && e.Code.Status() < http.StatusInternalServerError
}

// CodeOf returns the code of an *Error, or 0.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

func errNoSubject(name string) error {
	return SubjectNotFound.Errorf("Subject '%.300s' not found.", name)
}

func errNoVersion(number int32) error { return VersionNotFound.Errorf("Version %d not found.", number) }
