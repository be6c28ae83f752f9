package mosquitto

import (
	"slices"
	"strings"
)

// optionKind says what an option of the configuration applies to.
type optionKind int

const (
	unknown optionKind = iota
	ofServer
	ofListener
	ofAccess // of a listener with per_listener_settings, and otherwise of all
	ofBridge
	ofPlugin
	restricting // of the server, and cannot be left out without widening a right
)

const acceptAdvice = "to import without it, remove the line from a copy of the file"

var aliases = map[string]string{
	"addresses": "address", "clientid": "remote_clientid", "username": "remote_username", "password": "remote_password",
	"auth_plugin": "plugin", "retained_persistence": "persistence", "maximum_qos": "max_qos",
}

var optionsByKind = map[optionKind][]string{
	ofServer: strings.Fields(`allow_duplicate_messages allow_zero_length_clientid auth_plugin_deny_special_chars auto_id_prefix
		autosave_interval autosave_on_changes check_retain_source connection_messages include_dir log_dest log_facility log_timestamp
		log_timestamp_format log_type max_inflight_bytes max_inflight_messages max_keepalive max_packet_size max_queued_bytes
		max_queued_messages memory_limit message_size_limit per_listener_settings persistence persistence_file persistence_location
		persistent_client_expiration pid_file psk_file queue_qos0_messages retain_available retry_interval set_tcp_nodelay sys_interval
		upgrade_outgoing_qos user websockets_headers_size websockets_log_level`),
	ofListener: strings.Fields(`bind_address bind_interface cafile capath certfile ciphers ciphers_tls1.3 crlfile dhparamfile http_dir
		keyfile listener listener_allow_anonymous max_connections max_qos max_topic_alias mount_point port protocol psk_hint require_certificate socket_domain
		tls_engine tls_engine_kpass_sha1 tls_keyform tls_version use_identity_as_username use_subject_as_username use_username_as_clientid`),
	ofAccess: {"acl_file", "allow_anonymous", "password_file"},
	ofPlugin: {"global_plugin", "plugin", "plugin_load", "plugin_use"},
	ofBridge: strings.Fields(`address bridge_alpn bridge_attempt_unsubscribe bridge_bind_address bridge_cafile bridge_capath
		bridge_certfile bridge_identity bridge_insecure bridge_keyfile bridge_max_packet_size bridge_outgoing_retain
		bridge_protocol_version bridge_psk bridge_require_ocsp bridge_tls_version cleansession connection idle_timeout keepalive_interval
		local_cleansession local_clientid local_password local_username notification_topic notifications notifications_local_only
		remote_clientid remote_password remote_username restart_timeout round_robin start_type threshold topic try_private`),
	restricting: {"clientid_prefixes"},
}

// switches are the options with true or false whose values the import uses.
var switches = strings.Fields(`allow_anonymous bridge_insecure bridge_outgoing_retain cleansession listener_allow_anonymous notifications notifications_local_only
	per_listener_settings require_certificate try_private use_identity_as_username use_subject_as_username use_username_as_clientid`)

// guardedOptions are those whose misspelling blocks the import.
var guardedOptions = strings.Fields(`acl_file allow_anonymous clientid_prefixes include_dir listener mount_point password_file
	per_listener_settings require_certificate use_username_as_clientid`)

func kindOf(key string) optionKind {
	if strings.HasPrefix(key, "auth_opt_") || strings.HasPrefix(key, "plugin_opt_") {
		return ofPlugin
	}
	for kind, keys := range optionsByKind {
		if slices.Contains(keys, key) {
			return kind
		}
	}
	return unknown
}

// reasons say why an option is not taken over, by the beginnings of its name. The first match counts.
var reasons = []struct{ prefixes, text string }{
	{"persistent_client_expiration", "cairn keeps sessions until they expire or its memory for sessions is full"},
	{"persistence autosave_", "not needed, because cairn stores each message before it acknowledges it"},
	{"log_ connection_messages websockets_log_level", "cairn has its own log; see the setting log-level"},
	{"pid_file user", "the service manager decides how cairn runs"},
	{"max_keepalive", "see the setting mqtt-keepalive-max"},
	{"max_qos", "cairn accepts every QoS"},
	{"max_ memory_limit message_size_limit", "cairn's limits follow from its setting memory"},
	{"ciphers dhparamfile tls_version", "cairn accepts TLS 1.2 and 1.3, with a fixed list of cipher suites"},
	{"cafile capath crlfile", "cairn verifies only client certificates from its own CA; add intermediate CAs to the file of mqtt-certificate"},
	{"psk_ bridge_psk bridge_identity", "cairn does not support pre-shared keys"},
	{"use_identity_as_username use_subject_as_username", "these clients need a password, or a certificate from `cairn user certificate`"},
	{"use_username_as_clientid", "cairn uses each client's own ID, so only one of the devices that share an ID can connect"},
	{"bind_interface socket_domain", "write the address to listen on in the setting mqtt-listen"},
	{"local_", "not needed, because a bridge is not a client of cairn's own server"},
	{"start_type idle_timeout threshold restart_timeout round_robin", "the connector stays connected to one address, and retries by itself"},
}

func reasonFor(key string) string {
	for _, r := range reasons {
		if slices.ContainsFunc(strings.Fields(r.prefixes), func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			return r.text
		}
	}
	return "cairn has no such setting"
}
