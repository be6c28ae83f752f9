package packet

import "fmt"

// Reason is a reason code of MQTT 5 (section 2.4).
type Reason byte

// The reason codes that cairn sends or interprets.
const (
	Success                Reason = 0x00
	WithWill               Reason = 0x04
	NoSubscribers          Reason = 0x10
	NoSubscription         Reason = 0x11
	Unspecified            Reason = 0x80
	Malformed              Reason = 0x81
	ProtocolError          Reason = 0x82
	UnsupportedVersion     Reason = 0x84
	InvalidClientID        Reason = 0x85
	BadCredentials         Reason = 0x86
	NotAuthorized          Reason = 0x87
	Unavailable            Reason = 0x88
	Busy                   Reason = 0x89
	BadAuthentication      Reason = 0x8c
	KeepAliveTimeout       Reason = 0x8d
	TakenOver              Reason = 0x8e
	IDNotFound             Reason = 0x92
	ReceiveMaximumExceeded Reason = 0x93
	InvalidAlias           Reason = 0x94
	TooLarge               Reason = 0x95
	QuotaExceeded          Reason = 0x97
	Administrative         Reason = 0x98
)

// Failed reports whether the code means a failure.
func (r Reason) Failed() bool { return r >= Unspecified }

// Error implements error.
func (r Reason) Error() string { return fmt.Sprintf("MQTT reason code 0x%02x", byte(r)) }

// returnCode translates a CONNACK's reason code for MQTT 3, which has none for protocol violations.
func (r Reason) returnCode() (code byte, ok bool) {
	switch r {
	case Success:
		return 0, true
	case UnsupportedVersion:
		return 1, true
	case InvalidClientID:
		return 2, true
	case Unavailable, QuotaExceeded:
		return 3, true
	case BadCredentials:
		return 4, true
	case NotAuthorized:
		return 5, true
	}
	return 0, false
}
