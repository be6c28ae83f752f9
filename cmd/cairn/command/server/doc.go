// Package server has `cairn start` and `cairn version`. It owns the process of a node: its signals,
// restarts and bootstrap, and the init process of the image.
package server
