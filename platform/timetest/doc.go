// Package timetest keeps tests independent of the machine's speed and load. It is for tests only.
//
//   - A test of a timeout runs in a bubble of testing/synctest. A goroutine that waits for a real
//     socket would stop the bubble's clock, so Listen and Dial use memory there, and TCP elsewhere.
//   - A simulation gives its nodes a Network and Disks in memory.
//   - A test of an algorithm's complexity compares two results of Cost.
package timetest
