// Package contextcmd implements `cairn context`.
package contextcmd
