// Package audit implements `cairn audit`.
package audit
