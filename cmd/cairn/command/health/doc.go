// Package health implements `cairn doctor` and `cairn scrub`.
package health
