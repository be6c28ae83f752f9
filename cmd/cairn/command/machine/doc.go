// Package machine implements `cairn machine`, `cairn probe` and `cairn tune`.
package machine
