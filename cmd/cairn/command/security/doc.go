// Package security implements `cairn security`, `cairn user`, `cairn acl`, `cairn quota`,
// `cairn token` and `cairn client-config`.
package security
