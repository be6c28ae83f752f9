// Package group implements `cairn group`.
package group
