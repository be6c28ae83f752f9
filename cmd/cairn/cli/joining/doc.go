// Package joining reads the join secret, and announces and finds nodes on the LAN, for a node that
// bootstraps and for the commands that reach a cluster by its secret.
package joining
