// Package nodeconfig turns settings into a node's configuration, for `cairn start` and for the
// commands that open a stopped node.
package nodeconfig
