// Package backup implements `cairn backup` and `cairn restore`.
package backup
