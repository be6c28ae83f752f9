// Package budget lists the sizes that cairn must stay within. Suites and benchmarks take them from
// here, so that a change of a budget is visible as such. A megabyte has 10^6 bytes.
package budget

const (
	// BinaryMB is the size of the stripped binary.
	BinaryMB = 48
	// IdleAnonymousMB is the anonymous memory of an idle node without services.
	IdleAnonymousMB = 12
	// IdleResidentMB is the resident memory of that node, which includes pages of the binary.
	IdleResidentMB = 25
)
