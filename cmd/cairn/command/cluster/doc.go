// Package cluster implements `cairn cluster`, `cairn join` and `cairn kubernetes`.
package cluster
