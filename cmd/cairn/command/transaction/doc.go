// Package transaction implements `cairn transaction`.
package transaction
