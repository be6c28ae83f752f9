// Package topic implements `cairn topic`.
package topic
