package api

// Prefix is the path below which a node serves the API.
const Prefix = "/api/v1"

// DataHeader tells a client on loopback where the node's data directory is, so that the node's owner
// can use its Unix socket instead of a login. The path is percent-encoded. A response has the header
// if the client must log in, or if the request has the header too.
const DataHeader = "Cairn-Data"

// WitnessHeader in a response of /readyz tells clients to prefer a node that has data.
const WitnessHeader = "Cairn-Witness"
