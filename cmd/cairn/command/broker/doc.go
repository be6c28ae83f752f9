// Package broker implements `cairn broker`.
package broker
