package peer

import (
	"errors"
	"net"
	"net/http"
)

// SignalOfStatus returns the signal of an HTTP status.
func SignalOfStatus(status int) Signal {
	switch status {
	case http.StatusRequestEntityTooLarge:
		return Oversized
	case http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusMisdirectedRequest, http.StatusLocked, http.StatusTooEarly,
		http.StatusUpgradeRequired, http.StatusTooManyRequests, http.StatusServiceUnavailable,
		http.StatusInsufficientStorage, http.StatusNetworkAuthenticationRequired:
		return Unavailable
	case http.StatusForbidden, http.StatusNotFound, http.StatusRequestTimeout, http.StatusConflict:
		return Unexplained // a firewall, for example, responds with 403 to certain content
	}
	switch status / 100 {
	case 2:
		return Accepted
	case 4:
		return Rejected
	case 5:
		return Unexplained
	}
	return Unavailable
}

// SignalOfError returns the signal of a request without a response. With TLS 1.3, the alert that
// refuses a client certificate arrives only after the client has connected.
func SignalOfError(err error, connected bool) Signal {
	if e, ok := errors.AsType[*net.OpError](err); !connected || ok && e.Op == "remote error" {
		return Unavailable
	}
	return Unexplained
}
