// Package sarama is a session with sarama 1.45.0 against cairn, in a module of its own so that the
// project does not depend on it. The script beside this folder starts a node and runs the tests.
// That version writes no greatest timestamp into its batches.
package sarama
