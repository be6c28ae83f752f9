//go:build !race

package sockio

const raceDetector = false
