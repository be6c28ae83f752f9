// Package transform implements `cairn transform` and `cairn model`.
package transform
