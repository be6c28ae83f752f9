// Package data implements `cairn data` and `cairn dump`.
package data
