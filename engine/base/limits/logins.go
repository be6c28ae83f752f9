package limits

// LoginsWaitingMax is the number of connections that may wait for the CPU budget for logins, on all
// listeners together. Each takes a descriptor and about 10 KB. OpenFilesMax reflects both resources,
// so they take about a twelfth of the memory, and at most a fifth of the descriptors.
func (l *Limits) LoginsWaitingMax() int { return 2 * l.Storage.OpenFilesMax }
