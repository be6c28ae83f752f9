package api

// Prefix is the path below which a node serves the API.
const Prefix = "/api/v1"
