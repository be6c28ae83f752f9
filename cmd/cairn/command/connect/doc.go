// Package connect implements `cairn connect`.
package connect
